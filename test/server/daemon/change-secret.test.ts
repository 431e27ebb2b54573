// @slow
import { setTimeout as pause } from 'node:timers/promises';
import { expect, test } from 'vitest';
import type { Client } from '../../../src/client/connect/index.ts';
import type { DaemonOptions } from '../../../src/server/daemon/index.ts';
import { until } from '../../support/until.ts';
import { TestNodes } from './support/test-nodes.ts';

/** Writes continuously. The returned function stops the writes and resolves to their count. */
function startWriting(client: Client): () => Promise<number> {
  let isOver = false;
  const done = (async () => {
    let count = 0;
    while (!isOver) {
      await client.set('/count', String(++count));
      // Yield to the nodes, which run in this process too.
      await pause(5);
    }
    return count;
  })();
  // The caller awaits the promise later.
  done.catch(() => {});
  return () => {
    isOver = true;
    return done;
  };
}

test('rotates the secret of a running cluster node by node without a failed write', async () => {
  const testNodes = new TestNodes();
  try {
    const nodes = await testNodes.voters(3, { secrets: { rw: 'old', ro: '' } });
    const addresses = nodes.map(({ address }) => address);
    const client = 'writer';
    /** Restarts a node and returns a client that is connected to that node only. */
    const restart = async (i: number, secrets: DaemonOptions['secrets']) => {
      await nodes[i]?.stop();
      const node = await testNodes.start(String(i), { listen: addresses[i] ?? '', secrets });
      nodes[i] = node;
      const only = { addresses: [node.address], onlyThese: true, secret: secrets.rw };
      const own = await testNodes.clientWith(only);
      // A linearizable read proves that the node has reconnected and caught up.
      expect(await own.get('/count')).not.toBeNull();
      return own;
    };

    const first = await testNodes.clientWith({ addresses, secret: 'old', client });
    const stopFirst = startWriting(first);
    for (const i of nodes.keys()) await restart(i, { rw: 'new', ro: '', oldRw: 'old' });
    // Clients still use the old secret, but no node does.
    await until(async () => {
      const reported = (await first.admin.health()).oldSecrets ?? [];
      const users = reported
        .flatMap((one) => one.users)
        .filter(({ connections }) => connections > 0);
      const programs = users.map(({ program }) => program);
      return programs.includes(client) && !programs.some((one) => one.startsWith('doozerd'));
    }, 'only clients use the old secret');
    expect(await stopFirst()).toBeGreaterThan(0);

    const second = await testNodes.clientWith({ addresses, secret: 'new', client });
    const stopSecond = startWriting(second);
    const own = await restart(0, { rw: 'new', ro: '' });
    expect((await own.admin.health()).oldSecrets).toBeNull();
    expect(await stopSecond()).toBeGreaterThan(0);
    const late = testNodes.clientWith({ addresses: addresses.slice(0, 1), secret: 'old' });
    await expect(late).rejects.toMatchObject({ code: 'ERR_ACCESS_DENIED' });
  } finally {
    await testNodes.end();
  }
});
