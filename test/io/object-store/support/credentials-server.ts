// A loopback mock of AWS's credential providers: STS, the container endpoint and instance metadata.
import { createServer, type IncomingHttpHeaders } from 'node:http';
import type { AddressInfo } from 'node:net';

type MockResponse = { readonly status?: number; readonly body: string };

export type CredentialsServer = {
  readonly endpoint: string;
  readonly asked: { method: string; path: string; headers: IncomingHttpHeaders; body: string }[];
  /** Responses by method and path, such as `GET /x`. */
  readonly answers: Map<string, MockResponse>;
  readonly close: () => Promise<void>;
};

export async function credentialsServer(): Promise<CredentialsServer> {
  const asked: CredentialsServer['asked'] = [];
  const answers: CredentialsServer['answers'] = new Map();
  const http = createServer((request, response) => {
    let body = '';
    request.on('data', (chunk) => {
      body += chunk;
    });
    request.on('end', () => {
      const { method = '', url: path = '', headers } = request;
      asked.push({ method, path, headers, body });
      const answer = answers.get(`${method} ${path}`) ?? { status: 404, body: '' };
      response.writeHead(answer.status ?? 200).end(answer.body);
    });
  });
  await new Promise<void>((resolve) => http.listen(0, '127.0.0.1', resolve));
  return {
    endpoint: `http://127.0.0.1:${(http.address() as AddressInfo).port}`,
    asked,
    answers,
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
