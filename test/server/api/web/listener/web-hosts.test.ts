// DNS rebinding: a page's own host name resolves to the node, so its Host and Origin headers agree.
import { request } from 'node:http';
import { afterEach, expect, it } from 'vitest';
import { TestNodes } from '../../../daemon/support/test-nodes.ts';

const testNodes = new TestNodes();
afterEach(() => testNodes.end());

const pages = ['/', '/?plain', '/$cluster', '/$services', '/$ticket'];
const streams = ['/$live', '/$events/'];

async function start(options = {}) {
  const browsers = { origins: [], hosts: ['doozer.example'] };
  const node = await testNodes.start('0', {
    web: '127.0.0.1:0',
    isWebAddressExplicit: true,
    browsers,
    ...options,
  });
  const statusOf = (host, path, extra) =>
    new Promise((resolve, reject) => {
      const upgrade = streams.includes(path) && {
        connection: 'Upgrade',
        upgrade: 'websocket',
        'sec-websocket-version': '13',
        'sec-websocket-key': Buffer.alloc(16).toString('base64'),
      };
      const headers = { host, origin: `http://${host}`, ...upgrade, ...extra };
      const done = (response) => {
        response.socket.destroy();
        resolve(response.statusCode);
      };
      const sent = request(`http://${node.webAddress}${path}`, { headers, agent: false });
      sent.on('response', done).on('upgrade', done).on('error', reject).end();
    });
  return async (host, paths, extra = {}) => [
    ...new Set(await Promise.all(paths.map((path) => statusOf(host, path, extra)))),
  ];
}

it('without a secret, serves pages and streams only under known host names', async () => {
  const statuses = await start();
  expect(await statuses('rebound.example:8000', [...pages, ...streams])).toEqual([403]);
  for (const host of ['127.0.0.1:8000', 'localhost', '[::1]:8000', 'doozer.example:8000']) {
    expect(await statuses(host, pages), host).toEqual([200]);
    expect(await statuses(host, streams), host).toEqual([101]);
  }
  await expect
    .poll(() => statuses('rebound.example', ['/metrics', '/livez', '/readyz']))
    .toEqual([200]);
});

it('with a secret, accepts any host name from a client that has it', async () => {
  const statuses = await start({ secrets: { rw: 'the-secret', ro: '' } });
  const paths = [...pages, ...streams];
  expect(await statuses('other.example', paths)).toEqual([401]);
  const authorization = 'Bearer the-secret';
  expect(await statuses('other.example', paths, { authorization })).toEqual([200, 101]);
});
