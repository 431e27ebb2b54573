// Injects each fault of a connection at each step of a request, and the refusals of proxies.
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer as createHttpServer } from 'node:http';
import { connect, createServer, type Socket } from 'node:net';
import { Duplex } from 'node:stream';
import { createSecureContext, TLSSocket } from 'node:tls';
import { Worker } from 'node:worker_threads';
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { limits, utf8 } from '../../../src/base/index.ts';
import { verifyStore } from '../../../src/io/object-store/index.ts';
import { openBucket } from '../../../src/io/object-store/open-bucket.ts';
import { classifyNetworkError } from '../../../src/io/object-store/s3-failure.ts';
import { ProgressWatchdog } from '../../../src/io/object-store/s3-transfer.ts';
import { pemFile } from '../../support/certificates.ts';
import { useS3Env } from './support/env.ts';
import { listen } from './support/network.ts';
import { type S3Server, s3Server } from './support/s3-server.ts';

let server: S3Server;
beforeEach(async () => {
  server = await s3Server();
  // Retries then follow each other at once.
  vi.spyOn(Math, 'random').mockReturnValue(0);
});
afterEach(() => {
  vi.restoreAllMocks();
  return server.close();
});

const open = (endpoint: string, more = {}) => {
  useS3Env(endpoint, { AWS_CA_BUNDLE: pemFile('ca'), ...more });
  return openBucket('s3://backups', 60_000);
};
const refusal = (text: string) => ({
  code: 'ERR_STORE_REFUSED',
  message: expect.stringContaining(text),
});
const body = Buffer.alloc(200_000, 'x');

/** Makes the client's timeout expire when the returned function is called. */
function useManualTimeout(): () => void {
  let timeout = new AbortController();
  vi.spyOn(ProgressWatchdog.prototype, 'signal', 'get').mockImplementation(() => {
    timeout = new AbortController();
    return timeout.signal;
  });
  return () => timeout.abort(new Error('no progress'));
}

const faults = ['reset', 'close', 'garbage', 'silence'] as const;
const steps = [
  'handshake',
  'request head',
  'request body',
  'execution',
  'response head',
  'response body',
] as const;
type Plan = { fault: (typeof faults)[number]; step: (typeof steps)[number]; left: number };

const secureContext = createSecureContext({
  cert: readFileSync(pemFile('node')),
  key: readFileSync(pemFile('node-key')),
});

/** Relays to the server, and breaks the next `plan.left` connections. */
async function startFaultyRelay(scheme: string, plan: Plan): Promise<string> {
  const expire = useManualTimeout();
  const relay = (raw: Socket): void => {
    raw.on('error', () => {});
    const step = plan.left-- > 0 ? plan.step : null;
    let isBroken = false;
    const inject = (): void => {
      if (isBroken) return;
      isBroken = true;
      if (plan.fault === 'reset') raw.resetAndDestroy();
      else if (plan.fault === 'silence') expire();
      // With TLS, this is a record that cannot be decrypted.
      else raw.end(plan.fault === 'garbage' ? `\x17\x03\x03\x00\x20${'\0'.repeat(32)}` : '');
    };
    if (step === 'handshake') return void raw.once('data', inject);
    const client = scheme === 'https' ? acceptTls(raw) : raw;
    const upstream = connect(Number(new URL(server.endpoint).port), '127.0.0.1');
    upstream.on('error', () => {});
    raw.on('close', () => upstream.destroy());
    let receivedBytes = 0;
    client.on('data', (chunk: Buffer) => {
      receivedBytes += chunk.length;
      if (step === 'request head' || (step === 'request body' && receivedBytes > body.length / 2))
        inject();
      else upstream.write(chunk);
    });
    upstream.on('data', (chunk: Buffer) => {
      if (isBroken) return;
      const isInterim = chunk.toString('latin1', 0, 12) === 'HTTP/1.1 100';
      if (step === null || step === 'request body' || isInterim) return void client.write(chunk);
      upstream.pause();
      if (step === 'execution') inject();
      else if (step === 'response head') client.write(chunk.subarray(0, 20), inject);
      else client.write(chunk.subarray(0, chunk.indexOf('\r\n\r\n') + 100), inject);
    });
  };
  return `${scheme}://127.0.0.1:${await listen(createServer({ noDelay: true }, relay))}`;
}

/** Leaves `raw` usable, so that a fault can bypass TLS. */
function acceptTls(raw: Socket): TLSSocket {
  const inner = new Duplex({
    read() {},
    write: (chunk, _, done) => void raw.write(chunk, () => done()),
  });
  raw.on('data', (chunk) => inner.push(chunk));
  return new TLSSocket(inner, { isServer: true, secureContext }).on('error', () => {});
}

describe.each(['http', 'https'])('over %s', (scheme) => {
  const cases = steps
    .filter((step) => step !== 'handshake' || scheme === 'https')
    .flatMap((step) => faults.map((fault) => ({ fault, step })));

  test.each(cases.filter(({ step }) => step !== 'response body'))(
    'an upload is retried after $fault in the $step, and has an unknown effect once it was sent',
    async ({ fault, step }) => {
      const plan = { fault, step, left: 1 };
      const store = await open(await startFaultyRelay(scheme, plan));
      // The denial closes the connection, so that the next upload meets the fault again.
      server.fault = () => ({
        status: 403,
        code: 'AccessDenied',
        headers: { connection: 'close' },
      });
      await expect(store.create('a', body)).rejects.toMatchObject({
        ...refusal('(2 attempts)'),
        effect: step === 'handshake' ? 'none' : 'unknown',
      });
      server.fault = () => undefined;
      plan.left = 1;
      expect(await store.createIfAbsent('b', body)).toBe(true);
      expect([body.equals(server.objects.get('b').bytes), plan.left]).toEqual([true, -1]);
    },
  );

  test.each(cases.filter(({ step }) => step !== 'request body'))(
    'a download is retried after $fault in the $step',
    async ({ fault, step }) => {
      server.objects.set('a', { bytes: body, storedMs: 0 });
      const plan = { fault, step, left: 1 };
      const store = await open(await startFaultyRelay(scheme, plan));
      const found = await store.read('a');
      expect([found.length, plan.left]).toEqual([body.length, -1]);
      // Without TLS, only the envelope of an object can reveal garbage in its body.
      if (scheme === 'https' || fault !== 'garbage') expect(body.equals(found)).toBe(true);
    },
  );
});

describe('the effect is unknown', () => {
  test('if the route is lost after the connection was made, and not before', () => {
    const error = Object.assign(new Error('no route'), { code: 'EHOSTUNREACH' });
    expect(classifyNetworkError(error, true).mayHaveExecuted).toBe(true);
    expect(classifyNetworkError(error, false).mayHaveExecuted).toBe(false);
  });

  test('if a TLS record is damaged, which counts as an outage', () => {
    const error = Object.assign(new Error('bad record'), { code: 'ERR_SSL_DECRYPTION_FAILED' });
    expect(classifyNetworkError(error, true)).toMatchObject({
      code: 'ERR_STORE_UNREACHABLE',
      mayHaveExecuted: true,
    });
  });

  test('if a connection from an earlier request breaks, and the server is then gone', async () => {
    const store = await open(server.endpoint);
    await store.read('a');
    server.fault = () => void server.close();
    await expect(store.create('a', utf8('x'))).rejects.toMatchObject({ effect: 'unknown' });
  });

  test.each([
    [503, '', 'unknown'],
    [200, '', 'unknown'],
    [503, 'SlowDown', 'none'],
    [403, 'AccessDenied', 'none'],
  ])('after status %i with the code "%s": %s', async (status, code, effect) => {
    server.fault = () => ({ status, code });
    await expect((await open(server.endpoint)).create('a', utf8('x'))).rejects.toMatchObject({
      effect,
    });
  });

  test('if a repeated claim finds an object that cannot be read', async () => {
    const store = await open(server.endpoint);
    server.fault = ({ method }) => {
      if (method === 'GET') return { status: 500, code: 'InternalError' };
      return server.asked.length === 1 ? 'lost' : undefined;
    };
    await expect(store.createIfAbsent('a', utf8('x'))).rejects.toMatchObject({
      code: 'ERR_OUTCOME_UNKNOWN',
    });
    await expect(store.createIfAbsent('a', utf8('y'))).rejects.toMatchObject({ effect: 'none' });
  });

  test('if one of several deletions is denied', async () => {
    server.fault = ({ key }) => (key === 'a' ? { status: 403, code: 'AccessDenied' } : undefined);
    const store = await open(server.endpoint);
    await expect(store.remove(['a', 'b'])).rejects.toMatchObject({
      code: 'ERR_STORE_REFUSED',
      effect: 'unknown',
    });
  });
});

describe('a refusal', () => {
  const denied = '<Error><Code>AccessDenied</Code></Error>';
  const denial = `HTTP/1.1 403 Forbidden\r\ncontent-length: ${denied.length}\r\n\r\n${denied}`;

  test('is reported if the server closes the connection during the upload', async () => {
    // The server needs its own thread to respond while the client writes.
    const script = `const { parentPort, workerData } = require('node:worker_threads');
      const server = require('node:net').createServer((socket) =>
        socket.on('error', () => {}).once('data', () => socket.write(workerData, () => socket.destroy())));
      server.listen(0, '127.0.0.1', () => parentPort.postMessage(server.address().port));`;
    const worker = new Worker(script, { eval: true, workerData: denial });
    onTestFinished(async () => void (await worker.terminate()));
    const store = await open(`http://127.0.0.1:${(await once(worker, 'message'))[0]}`);
    await expect(store.create('a', new Uint8Array(2 ** 23))).rejects.toMatchObject(
      refusal('access denied'),
    );
  });

  test('is requested before the body after a reset', async () => {
    const resetting = createServer((socket) =>
      socket.once('data', (head) => {
        if (head.includes('100-continue')) socket.end(denial);
        else socket.resetAndDestroy();
      }),
    );
    const store = await open(`http://127.0.0.1:${await listen(resetting)}`);
    await expect(store.create('a', body)).rejects.toMatchObject(refusal('access denied'));
  });

  test.each([
    ['rejects', (_, response) => response.writeHead(417).end()],
    [
      'ignores',
      (request, response) =>
        request.resume().on('end', () => response.writeHead(200, { etag: '"x"' }).end()),
    ],
  ])('is not invented if the server %s that request', async (_, onExpect) => {
    let count = 0;
    const front = createHttpServer((request, response) => {
      if (count++ === 0) return void request.socket.destroy();
      request.resume().on('end', () => response.writeHead(200, { etag: '"x"' }).end());
    });
    const checkContinue = vi.fn(onExpect);
    front.on('checkContinue', checkContinue);
    await (await open(`http://127.0.0.1:${await listen(front)}`)).create('a', body);
    expect(checkContinue).toHaveBeenCalledOnce();
  });

  test('of a proxy names the proxy, and only another page blames the endpoint', async () => {
    let status = 403;
    const page = '<html><title>Blocked by policy</title><body><hr>Authorization: hunter2</html>';
    const address = `127.0.0.1:${await listen(createHttpServer((_, response) => response.writeHead(status).end(page)))}`;
    const read = async (endpoint: string, env = {}) => (await open(endpoint, env)).read('a');
    await expect(read('http://s3.test', { http_proxy: address })).rejects.toMatchObject(
      refusal(
        `the proxy ${address}, or one behind it, denied the request (status 403, "Blocked by policy")`,
      ),
    );
    await expect(read(`http://${address}`)).rejects.toThrow(
      /^(?!.*(AWS_ENDPOINT_URL|hunter2)).*a proxy or firewall/,
    );
    status = 404;
    await expect(read(`http://${address}`)).rejects.toMatchObject(refusal('AWS_ENDPOINT_URL'));
  });

  test('of the largest object fails the verification of the store', async () => {
    let bytesMax = limits.backupIncrementBytesMax + limits.frameBytesMax;
    server.fault = (request) =>
      request.body.length > bytesMax ? { status: 413, code: '' } : undefined;
    const store = await open(server.endpoint);
    await expect(verifyStore(store)).rejects.toMatchObject(refusal('client_max_body_size 25m'));
    bytesMax = 25 * 2 ** 20;
    await verifyStore(store);
    expect(server.objects.size).toBe(0);
  });
});
