// Tests links to a host name that resolves to several addresses.

import dns from 'node:dns';
import { once } from 'node:events';
import { syncBuiltinESMExports } from 'node:module';
import { createServer } from 'node:net';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { until } from '../../../support/until.ts';
import { nodeA, nodeB, TestPeer } from './support.ts';

const names: Record<string, string[]> = {
  refused: ['127.0.0.1', '127.0.0.2'],
  half: ['127.0.0.3', '127.0.0.1'],
};
beforeAll(() => {
  const usual = dns.lookup as (...words: unknown[]) => void;
  vi.spyOn(dns, 'lookup').mockImplementation(((name: string, ...words: unknown[]) => {
    const found = names[name]?.map((address) => ({ address, family: 4 }));
    if (found === undefined) usual(name, ...words);
    else setImmediate(words.at(-1) as (...answer: unknown[]) => void, null, found);
  }) as typeof dns.lookup);
  syncBuiltinESMExports();
});
afterAll(() => {
  vi.restoreAllMocks();
  syncBuiltinESMExports();
});

test('tries another address if one accepts connections but never responds', async () => {
  const a = await new TestPeer(nodeA, { peerHelloTimeoutMs: 100 }).start();
  const b = await new TestPeer(nodeB).start();
  const silent = createServer().listen(b.port, '127.0.0.3');
  await once(silent, 'listening');
  a.links.setPeers(new Map([[nodeB, `half:${b.port}`]]));
  await until(() => a.links.connectedPeers().length === 1);
  silent.close();
});

test('logs the connection error for every address', async () => {
  const a = await new TestPeer(nodeA).start();
  a.links.setPeers(new Map([[nodeB, 'refused:1']]));
  await until(() => a.log.length > 0);
  expect(a.log[0]).toContain(
    '"reason":"connect ECONNREFUSED 127.0.0.1:1, connect ECONNREFUSED 127.0.0.2:1"',
  );
});
