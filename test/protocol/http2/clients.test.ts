// Runs independent HTTP/2 implementations against the server, over real sockets.
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import http2 from 'node:http2';
import net from 'node:net';
import { tmpdir } from 'node:os';
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import { limits } from '../../../src/base/index.ts';
import { GrpcConnection } from '../../../src/protocol/http2/index.ts';
import { hasPrograms } from '../../support/programs.ts';
import { message } from './support.ts';

/** Starts a server that echoes each message, and that answers `/header` with the `token` header. */
async function serve() {
  const connections = [];
  const server = net.createServer({ noDelay: true }, (socket) => {
    function flush() {
      if (socket.writableNeedDrain || !socket.writable) return;
      socket.cork();
      for (const chunk of connection.takeOutput()) socket.write(chunk);
      socket.uncork();
      if (connection.isFinished) socket.end();
      else if (connection.hasOutput) setImmediate(flush);
    }
    const connection = new GrpcConnection({
      scheduleFlush: () => setImmediate(flush),
      mayBufferOutput: () => true,
      onCall(stream, head) {
        if (head.path === '/header') stream.send(Buffer.from(head.header('token'), 'latin1'));
        return {
          admitMessage: () => true,
          onInputBuffered: () => {},
          onMessage(bytes) {
            stream.send(bytes);
            if (!stream.hasCapacity) stream.pause();
          },
          onHalfClose: () => stream.end(0),
          onCancel: () => stream.end(1),
          onDrain: () => stream.resume(),
        };
      },
    });
    connections.push(connection);
    socket.on('data', (chunk) => connection.receive(chunk));
    socket
      .on('drain', flush)
      .on('error', () => socket.destroy())
      .on('close', () => connection.close());
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return { url: `http://127.0.0.1:${server.address().port}`, connections };
}

async function start(settings = {}) {
  const { url, connections } = await serve();
  const session = http2.connect(url, {
    settings,
    maxSessionMemory: 1000,
    paddingStrategy: http2.constants.PADDING_STRATEGY_ALIGNED,
  });
  onTestFinished(() => session.destroy());
  await once(session, 'localSettings');
  const open = (headers = {}) =>
    session.request({
      ':method': 'POST',
      ':path': '/echo',
      'content-type': 'application/grpc',
      ...headers,
    });
  return { session, open, connection: connections[0] };
}

function response(request) {
  const chunks = [];
  const fields = {};
  request.on('data', (chunk) => chunks.push(chunk));
  for (const event of ['response', 'trailers'])
    request.on(event, (it) => Object.assign(fields, it));
  return once(request, 'end').then(() => ({
    status: fields['grpc-status'],
    body: Buffer.concat(chunks),
  }));
}

test.each([{}, { initialWindowSize: 5000, headerTableSize: 0 }])(
  'node:http2 makes concurrent calls of all sizes with %j',
  async (settings) => {
    const { open, connection } = await start(settings);
    const bodies = [0, 1, 4096, 16_379, 16_380, 70_000, limits.grpcMessageBytesMax].map((size) =>
      message(Buffer.alloc(size, `${size}`)),
    );
    bodies.push(Buffer.concat(Array(50).fill(bodies[5])));
    const responses = await Promise.all(bodies.map((body) => response(open().end(body))));
    expect(responses.map(({ status, body }, i) => [status, body.equals(bodies[i])])).toEqual(
      bodies.map(() => ['0', true]),
    );
    expect(connection).toMatchObject({ streamCount: 0, unsentBytes: 0, error: null });
  },
);

test('node:http2 can send every valid header byte, Huffman-coded and through the table', async () => {
  const { open } = await start();
  // The padding has short codes, so that the client chooses Huffman coding.
  const tokens = Array.from(
    { length: 224 },
    (_, i) => `a${String.fromCharCode(32 + i)}${'e'.repeat(30)}`,
  ).filter((token) => !token.includes('\x7f'));
  const sent = tokens.flatMap((token, i) => [token, tokens[Math.max(0, i - 20)]]);
  const responses = await Promise.all(
    sent.map((token) => response(open({ ':path': '/header', token }).end())),
  );
  expect(responses.map(({ body }) => body.toString('latin1', 5))).toEqual(sent);
});

test('node:http2 keeps its connection after an oversized message and 4,000 cancelled streams @slow', async () => {
  const { open, connection } = await start();
  const oversized = open().end(message(Buffer.alloc(3_000_000)));
  expect((await response(oversized)).status).toBe('8');
  for (let round = 0; round < 20; round++) {
    const requests = Array.from({ length: 200 }, () => open());
    for (const request of requests) request.write(message('watch'));
    await Promise.all(requests.map((request) => once(request, 'data')));
    for (const request of requests) request.close(http2.constants.NGHTTP2_CANCEL);
    await Promise.all(requests.map((request) => once(request, 'close')));
  }
  expect((await response(open().end(message('a')))).status).toBe('0');
  expect(connection).toMatchObject({ streamCount: 0, error: null });
});

test('node:http2 finishes its call during a shutdown', async () => {
  const { session, open, connection } = await start();
  const request = open();
  const [result, closed] = [response(request), once(session, 'close')];
  request.write(message('a'));
  await once(request, 'data');
  connection.shutdown();
  await once(session, 'goaway');
  request.end(message('b'));
  expect(await result).toEqual({ status: '0', body: Buffer.concat([message('a'), message('b')]) });
  await closed;
});

test.runIf(hasPrograms('h2load'))('h2load completes all requests', async () => {
  const { url } = await serve();
  const directory = mkdtempSync(`${tmpdir()}/doozer-h2load-`);
  onTestFinished(() => rmSync(directory, { recursive: true }));
  writeFileSync(`${directory}/body`, message(Buffer.alloc(295)));
  const { stdout } = await promisify(execFile)('h2load', [
    '-n2000',
    '-c4',
    '-m16',
    '-w8',
    '-W12',
    `-d${directory}/body`,
    '-Hcontent-type: application/grpc',
    `${url}/echo`,
  ]);
  expect(stdout).toContain('2000 succeeded, 0 failed');
  expect(stdout).toContain('(600000) data');
});
