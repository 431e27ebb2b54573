// A small S3 server on loopback, with fault injection. It does not verify signatures; MinIO does
// (minio.ts).
import { createHash } from 'node:crypto';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { compareText } from '../../../../src/base/index.ts';
import { listenOnOwnPort } from '../../../support/free-addresses.ts';

export type S3Request = {
  readonly method: string;
  /** Decoded, without the bucket. */
  readonly key: string;
  readonly query: URLSearchParams;
  readonly headers: IncomingMessage['headers'];
  readonly body: Buffer;
};

/**
 * `cut` sends half of the response, `lost` executes the request but sends no response, and `stall`
 * does nothing.
 */
type Fault =
  | 'cut'
  | 'lost'
  | 'stall'
  | { status: number; code: string; more?: string; headers?: Record<string, string> };

export type S3Server = {
  readonly endpoint: string;
  readonly objects: Map<string, { bytes: Buffer; storedMs: number }>;
  readonly asked: S3Request[];
  /** Returns the fault to inject into this request, if any. */
  fault: (req: S3Request) => Fault | undefined;
  /** A fixed response to every listing. If empty, the server lists its objects. */
  page: string;
  /** Lets a claim overwrite an existing object, as some servers do. */
  ignoresConditions: boolean;
  /** Confirms server-side encryption. If false, the server ignores the header. */
  encrypts: boolean;
  /** How far the server's clock is ahead. */
  aheadMs: number;
  region: string;
  accessKeys: string[];
  readonly close: () => Promise<void>;
};

const xml = (text: string): string => text.replace(/[&<>"]/g, (c) => `&#${c.charCodeAt(0)};`);

const failure = (status: number, code: string, more = '') => ({ status, code, more, headers: {} });

export async function s3Server(bucket = 'backups'): Promise<S3Server> {
  const objects: S3Server['objects'] = new Map();

  const respond = (req: S3Request, response: ServerResponse): void => {
    const now = Date.now() + server.aheadMs;
    response.setHeader('date', new Date(now).toUTCString());
    const fail = ({ status, code, more = '', headers = {} }: Exclude<Fault, string>) => {
      response.writeHead(status, { 'content-type': 'application/xml', ...headers });
      response.end(
        `<?xml version="1.0" encoding="UTF-8"?>\n<Error><Code>${code}</Code><Message>It says ${code}</Message>${more}</Error>`,
      );
    };
    const fault = server.fault(req);
    if (fault === 'stall') return;
    if (typeof fault === 'object') return fail(fault);
    const refusal = checkAuthorization(req, now);
    if (refusal !== null) return fail(refusal);
    if (fault === 'lost') {
      execute(req, now);
      response.destroy();
      return;
    }
    const done = execute(req, now);
    if ('code' in done) return fail(done);
    response.writeHead(done.status, { 'content-length': done.body.length, ...done.headers });
    if (fault === 'cut') {
      response.write(done.body.subarray(0, done.body.length / 2), () => response.destroy());
      return;
    }
    response.end(done.body);
  };

  const checkAuthorization = ({ headers }: S3Request, now: number) => {
    const [, key = '', region = ''] =
      /Credential=([^/]+)\/\d{8}\/([^/]+)\/s3\/aws4_request/.exec(headers.authorization ?? '') ??
      [];
    const date = String(headers['x-amz-date']).replace(
      /^(....)(..)(..T..)(..)(..Z)$/,
      '$1-$2-$3:$4:$5',
    );
    if (!server.accessKeys.includes(key)) return failure(403, 'InvalidAccessKeyId');
    if (region !== server.region)
      return failure(400, 'AuthorizationHeaderMalformed', `<Region>${server.region}</Region>`);
    if (!(Math.abs(Date.parse(date) - now) < 900_000)) return failure(403, 'RequestTimeTooSkewed');
    return null;
  };

  const execute = (req: S3Request, now: number) => {
    const { method, key, query, headers, body } = req;
    const existing = objects.get(key);
    const ok = (status: number, bytes: Buffer, more: Record<string, string> = {}) => ({
      status,
      body: bytes,
      headers: more,
    });
    if (method === 'PUT') {
      if (headers['content-md5'] !== createHash('md5').update(body).digest('base64'))
        return failure(400, 'BadDigest');
      if (headers['if-none-match'] === '*' && existing !== undefined && !server.ignoresConditions)
        return failure(412, 'PreconditionFailed');
      objects.set(key, { bytes: body, storedMs: now });
      const sse = 'x-amz-server-side-encryption';
      const confirmed = server.encrypts && headers[sse] ? { [sse]: String(headers[sse]) } : {};
      return ok(200, Buffer.alloc(0), { etag: '"x"', ...confirmed });
    }
    if (method === 'DELETE') {
      objects.delete(key);
      return ok(204, Buffer.alloc(0));
    }
    if (key === '') return ok(200, Buffer.from(server.page || formatPage(query)));
    if (existing === undefined) return failure(404, 'NoSuchKey');
    const [, from, to] = /^bytes=(\d+)-(\d+)$/.exec(headers.range ?? '') ?? [];
    if (from === undefined) return ok(200, existing.bytes, { etag: '"x"' });
    const all = existing.bytes.length;
    if (Number(from) >= all) return failure(416, 'InvalidRange');
    const part = existing.bytes.subarray(Number(from), Number(to) + 1);
    const range = `bytes ${from}-${Number(from) + part.length - 1}/${all}`;
    return ok(206, part, { 'content-range': range, etag: '"x"' });
  };

  const formatPage = (query: URLSearchParams): string => {
    const after = query.get('continuation-token')?.slice(2) ?? query.get('start-after') ?? '';
    const prefix = query.get('prefix') ?? '';
    const delimiter = query.get('delimiter');
    const shown = (name: string) => {
      const end = delimiter === null ? -1 : name.indexOf(delimiter, prefix.length);
      return end === -1 ? name : name.slice(0, end + 1);
    };
    const names = [
      ...new Set([...objects.keys()].filter((name) => name.startsWith(prefix)).map(shown)),
    ]
      .sort(compareText)
      .filter((name) => name > after);
    const page = names.slice(0, Number(query.get('max-keys')));
    const isMore = page.length < names.length;
    // AWS encodes a space as a plus sign.
    const written = (name: string) => encodeURIComponent(name).replaceAll('%20', '+');
    return `<?xml version="1.0" encoding="UTF-8"?>
<ListBucketResult xmlns="http://s3.amazonaws.com/doc/2006-03-01/"><Name>${bucket}</Name><Prefix/>
<EncodingType>url</EncodingType><IsTruncated>${isMore}</IsTruncated>${page
      .map((name) => {
        if (delimiter !== null && name.endsWith(delimiter))
          return `<CommonPrefixes><Prefix>${xml(written(name))}</Prefix></CommonPrefixes>`;
        const { bytes, storedMs } = objects.get(name)!;
        const date = new Date(storedMs).toISOString();
        return `<Contents><Key>${xml(written(name))}</Key><LastModified>${date}</LastModified><Size>${bytes.length}</Size></Contents>`;
      })
      .join(
        '',
      )}${isMore ? `<NextContinuationToken>t&amp;${xml(page.at(-1)!)}</NextContinuationToken>` : ''}</ListBucketResult>`;
  };

  const http = createServer((request, response) => {
    const chunks: Buffer[] = [];
    request.on('data', (chunk: Buffer) => chunks.push(chunk));
    request.on('end', () => {
      const url = new URL(request.url ?? '', 'http://localhost');
      const isVirtualHosted = request.headers.host?.startsWith(`${bucket}.`);
      const path = (isVirtualHosted ? `/${bucket}` : '') + decodeURIComponent(url.pathname);
      const req: S3Request = {
        method: request.method ?? '',
        key: path.slice(bucket.length + 2),
        query: url.searchParams,
        headers: request.headers,
        body: Buffer.concat(chunks),
      };
      server.asked.push(req);
      if (path.split('/')[1] === bucket) return respond(req, response);
      response.writeHead(404).end('<Error><Code>NoSuchBucket</Code></Error>');
    });
  });
  const server: S3Server = {
    endpoint: `http://127.0.0.1:${await listenOnOwnPort(http)}`,
    objects,
    asked: [],
    fault: () => undefined,
    page: '',
    ignoresConditions: false,
    encrypts: true,
    aheadMs: 0,
    region: 'us-east-1',
    accessKeys: ['AKTEST'],
    close: () =>
      new Promise((resolve) => {
        http.close(() => resolve());
        http.closeAllConnections();
      }),
  };
  return server;
}
