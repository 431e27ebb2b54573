// @slow
// The web view of real nodes with TLS. Its page and its stream admit only authorised clients.
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { get } from 'node:https';
import { connect } from 'node:net';
import { afterAll, expect, test } from 'vitest';
import { WebSocket } from 'ws';
import { nodeTls, pemFile, pemFiles } from '../../support/certificates.ts';
import { TestNodes } from './support/test-nodes.ts';

const nodes = new TestNodes();
afterAll(() => nodes.end());

const ca = readFileSync(pemFile('ca'));
const certificateOf = (name: string) => {
  const { certFile, keyFile } = pemFiles(name);
  return { cert: readFileSync(certFile), key: readFileSync(keyFile) };
};

const statusOf = (url: string, options: object): Promise<number> =>
  new Promise((resolve, reject) => {
    get(url, { ca, ...options }, (response) => {
      response.resume();
      resolve(response.statusCode ?? 0);
    }).once('error', reject);
  });

/** Returns the stream's first message, or the HTTP status with which it is rejected. */
const streamAt = (web: string, options: object): Promise<string> =>
  new Promise((resolve, reject) => {
    const socket = new WebSocket(`wss://${web}/$live`, {
      ca,
      origin: `https://${web}`,
      ...options,
    });
    socket.once('open', () => socket.send('{"kind":"hello","from":null,"cluster":null}'));
    socket.once('message', (data: Buffer) => {
      socket.terminate();
      resolve(data.toString('utf8'));
    });
    socket.once('unexpected-response', (_request, { statusCode }) => {
      socket.terminate();
      resolve(String(statusCode));
    });
    socket.once('error', reject);
  });

test('serves the page and the stream over TLS', async () => {
  const node = await nodes.start('0', { tls: nodeTls(), web: '127.0.0.1:0' });
  const web = node.webAddress ?? '';
  expect(await statusOf(`https://${web}/`, {})).toBe(200);
  expect(await streamAt(web, {})).toMatch(/^\[\{"kind":"welcome","clusterName":/);
});

test('requires a client certificate for the page, ticket, stream and HTTP API if clients need one', async () => {
  const node = await nodes.start('1', { tls: nodeTls('node', 'ca', true), web: '127.0.0.1:0' });
  const web = node.webAddress ?? '';
  const known = certificateOf('client');
  for (const path of ['/', '/$web/main.js', '/$ticket', '/?plain']) {
    expect(await statusOf(`https://${web}${path}`, {})).toBe(403);
    expect(await statusOf(`https://${web}${path}`, known)).toBe(200);
  }
  const tree = `https://${node.address}/v1/tree/`;
  expect([await statusOf(tree, {}), await statusOf(tree, known)]).toEqual([403, 200]);
  expect(await streamAt(web, {})).toBe('403');
  expect(await streamAt(web, known)).toMatch(/^\[\{"kind":"welcome"/);
});

test('idle connections do not delay a stop, and clients are notified', async () => {
  const node = await nodes.start('2', { tls: nodeTls(), web: '127.0.0.1:0' });
  const client = new WebSocket(`wss://${node.address}/client`, { ca });
  await once(client, 'open');
  const silent = [node.address, node.webAddress ?? ''].map((address) => {
    const { hostname, port } = new URL(`tcp://${address}`);
    return connect({ host: hostname, port: Number(port) });
  });
  const cut = silent.map((socket) =>
    once(
      socket.on('error', () => {}),
      'close',
    ),
  );
  await Promise.all(silent.map((socket) => once(socket, 'connect')));
  const closed = once(client, 'close');
  await node.stop();
  expect((await closed)[0]).toBe(1001);
  await Promise.all(cut);
});
