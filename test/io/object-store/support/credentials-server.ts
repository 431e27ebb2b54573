// A loopback mock of AWS's credential providers: STS, the container endpoint and instance metadata.
import { createServer, type IncomingHttpHeaders } from 'node:http';
import type { AddressInfo } from 'node:net';

type MockResponse = {
  readonly status?: number;
  readonly headers?: Record<string, string>;
  readonly body: string;
};

export type CredentialsServer = {
  readonly endpoint: string;
  readonly asked: { method: string; path: string; headers: IncomingHttpHeaders; body: string }[];
  /** Responses by method and path, such as `GET /x`. */
  readonly answers: Map<string, MockResponse>;
  /** Responses that replace the next ones. `stall` sends none. */
  readonly faults: Map<string, (MockResponse | 'stall')[]>;
  readonly close: () => Promise<void>;
};

export async function credentialsServer(): Promise<CredentialsServer> {
  const asked: CredentialsServer['asked'] = [];
  const answers: CredentialsServer['answers'] = new Map();
  const faults: CredentialsServer['faults'] = new Map();
  const http = createServer((request, response) => {
    let body = '';
    request.on('data', (chunk) => {
      body += chunk;
    });
    request.on('end', () => {
      const { method = '', url: path = '', headers } = request;
      asked.push({ method, path, headers, body });
      const key = `${method} ${path}`;
      const answer = faults.get(key)?.shift() ?? answers.get(key) ?? { status: 404, body: '' };
      if (answer !== 'stall')
        response.writeHead(answer.status ?? 200, answer.headers).end(answer.body);
    });
  });
  await new Promise<void>((resolve) => http.listen(0, '127.0.0.1', resolve));
  return {
    endpoint: `http://127.0.0.1:${(http.address() as AddressInfo).port}`,
    asked,
    answers,
    faults,
    close: () =>
      new Promise((resolve) => {
        http.close(() => resolve());
        http.closeAllConnections();
      }),
  };
}

const expiration = '2099-01-02T03:04:05Z';

export const credentialsJson = (more = {}): string =>
  JSON.stringify({
    AccessKeyId: 'AK',
    SecretAccessKey: 'SK',
    Token: 'TO',
    Expiration: expiration,
    ...more,
  });

export const stsResponse = (action: string, key: string): MockResponse => ({
  body: `<${action}Response><${action}Result><Credentials><AccessKeyId>${key}</AccessKeyId><SecretAccessKey>S</SecretAccessKey><SessionToken>TO</SessionToken><Expiration>${expiration}</Expiration></Credentials></${action}Result></${action}Response>`,
});
