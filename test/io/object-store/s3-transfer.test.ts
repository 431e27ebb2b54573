// @slow
import { randomBytes } from 'node:crypto';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { limits } from '../../../src/base/index.ts';
import { openBucket } from '../../../src/io/object-store/open-bucket.ts';
import { ProgressWatchdog, uploadChunks } from '../../../src/io/object-store/s3-transfer.ts';
import { until } from '../../support/until.ts';
import { useS3Env } from './support/env.ts';

const idleMs = 700;
const recordProgress = vi.spyOn(ProgressWatchdog.prototype, 'recordProgress');

beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] }));
afterEach(() => vi.useRealTimers());

async function storeServedBy(
  handle: (request: IncomingMessage, response: ServerResponse) => unknown,
) {
  const server = createServer((request, response) => void handle(request, response));
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  onTestFinished(() => {
    server.close();
    server.closeAllConnections();
  });
  const { port } = server.address() as AddressInfo;
  useS3Env(`http://127.0.0.1:${port}`);
  return openBucket('s3://backups', idleMs);
}

/** Writes the status and headers of the response to a GET, and returns the matching body. */
function writeHead(range: string | undefined, response: ServerResponse, all: Buffer, etag = '"1"') {
  const [, from, to] = /^bytes=(\d+)-(\d+)$/.exec(range ?? '') ?? [];
  if (Number(from) >= all.length) {
    response.writeHead(416);
    return Buffer.from('<Error><Code>InvalidRange</Code></Error>');
  }
  const body = from === undefined ? all : all.subarray(Number(from), Number(to) + 1);
  response.writeHead(from === undefined ? 200 : 206, {
    etag,
    'content-length': body.length,
    ...(from && {
      'content-range': `bytes ${from}-${Number(from) + body.length - 1}/${all.length}`,
    }),
  });
  return body;
}

/** Calls `send`, and waits until the client has received what it sent. */
async function deliver(send: () => void) {
  recordProgress.mockClear();
  send();
  await until(() => recordProgress.mock.calls.length > 0);
}

/** Sends at most 100 bytes, and then stalls until the client times out. */
async function sendStart(response: ServerResponse, body: Buffer) {
  if (body.length <= 100) return response.end(body);
  await deliver(() => response.flushHeaders());
  await deliver(() => response.write(body.subarray(0, 100)));
  vi.advanceTimersByTime(idleMs);
}

const object = randomBytes(800);

test('completes a download that is slower than the timeout but makes progress', async () => {
  let requests = 0;
  const store = await storeServedBy(async ({ headers }, response) => {
    requests++;
    const body = writeHead(headers.range, response, object);
    await deliver(() => response.flushHeaders());
    for (let at = 0; at < body.length; at += 40) {
      vi.advanceTimersByTime(idleMs - 1);
      await deliver(() => response.write(body.subarray(at, at + 40)));
    }
    response.end();
  });
  expect(Buffer.from((await store.read('a'))!)).toEqual(object);
  expect(requests).toBe(1);
});

test.each([
  ['an object', undefined, object],
  ['a range', { from: 30, bytes: 750 }, object.subarray(30, 780)],
])('resumes %s more often than the retry limit', async (_, range, expected) => {
  const ranges = new Set<unknown>();
  const store = await storeServedBy(({ headers }, response) => {
    ranges.add(headers.range);
    return sendStart(response, writeHead(headers.range, response, object));
  });
  expect(Buffer.from((await store.read('a', range))!)).toEqual(expected);
  expect(ranges.size).toBeGreaterThan(limits.storeTriesMax);
});

test.each([
  ['was replaced', randomBytes(800), '"2"', true],
  ['was replaced by a shorter one', randomBytes(50), '"2"', true],
  ['is served without ranges', object, '"1"', false],
])('restarts a download if the object %s', async (_, next, etag, hasRanges) => {
  let requests = 0;
  const store = await storeServedBy(({ headers }, response) => {
    if (requests++ === 0) return sendStart(response, writeHead(undefined, response, object));
    return response.end(writeHead(hasRanges ? headers.range : undefined, response, next, etag));
  });
  expect(Buffer.from((await store.read('a'))!)).toEqual(next);
});

test('streams a large upload with its length, as S3 requires', async () => {
  const body = randomBytes(300_000);
  const received: unknown[] = [];
  const store = await storeServedBy(async (request, response) => {
    const isSame = Buffer.concat(await request.toArray()).equals(body);
    received.push([
      request.headers['content-length'],
      request.headers['transfer-encoding'],
      isSame,
    ]);
    response.writeHead(received.length === 1 ? 500 : 200, { etag: '"1"' }).end();
  });
  await store.create('a', body);
  expect(received).toEqual(Array(2).fill(['300000', undefined, true]));
});

test('aborts an upload only when the socket stops accepting data', async () => {
  const watchdog = new ProgressWatchdog(limits.storeTryMs);
  watchdog.start();
  const chunks = uploadChunks(new Uint8Array(16 * 2 ** 20), watchdog);
  // 64 KiB in 8 s, for half an hour.
  for (let chunk = 0; chunk < 225; chunk++) {
    chunks.next();
    await vi.advanceTimersByTimeAsync(8000);
  }
  expect(watchdog.signal.aborted).toBe(false);
  await vi.advanceTimersByTimeAsync(300_000);
  expect(watchdog.signal.aborted).toBe(true);
});
