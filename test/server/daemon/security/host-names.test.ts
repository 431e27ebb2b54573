// The host names that the ports of a node on loopback accept without a secret.
import { once } from 'node:events';
import { request } from 'node:http';
import { hostname } from 'node:os';
import { expect, test } from 'vitest';
import { createNodes } from './support.ts';

async function getStatus(address: string, line: string, host: string) {
  const [method, path] = line.split(' ');
  const headers = { host, 'doozer-console': '1' };
  const sent = request(`http://${address}${path}`, { method, headers, agent: false });
  const [response] = await once(sent.end(method === 'GET' ? '' : '{"key":"YQ=="}'), 'response');
  return response.resume().statusCode;
}

test("every port rejects a name that a neighbour can claim, unless it is the node's own @slow", async () => {
  const { address, etcdAddress, webAddress } = await createNodes().start('a', {
    web: '127.0.0.1:0',
    webEdit: true,
    etcd: '127.0.0.1:0',
    browsers: { origins: [], hosts: ['listed.local'] },
  });
  const [machine] = hostname().split('.');
  for (const [port, line] of [
    [address, 'GET /v1/tree/'],
    [address, 'PUT /v1/tree/a'],
    [webAddress, 'GET /'],
    [webAddress, 'PUT /$api/v1/tree/a'],
    [etcdAddress, 'POST /v3/kv/put'],
  ]) {
    for (const host of ['evil', 'evil.local:8046'])
      expect(await getStatus(port, line, host), `${host} ${line}`).toBe(403);
    for (const host of ['localhost', machine, `${machine}.local:8046`, 'listed.local'])
      expect(await getStatus(port, line, host), `${host} ${line}`).toBeLessThan(300);
  }
});
