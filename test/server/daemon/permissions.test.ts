// @slow
import { expect, test } from 'vitest';
import { accessFile } from '../api/rpc/support/accounts.ts';
import { TestNodes, textOf } from './support/test-nodes.ts';

test('enforces permissions on every node and replica, including for forwarded locks, and applies their revocation', async () => {
  const testNodes = new TestNodes();
  try {
    const options = { dataDirectory: null, secrets: { rw: 'w', ro: '' } };
    const first = await testNodes.start('0', options);
    const second = await testNodes.start('1', { ...options, attach: [first.address] });
    const replica = { ...options, attach: [second.address], isReplica: true };
    const third = await testNodes.start('2', replica);
    const nodes = [first, second, third];
    const clientOf = (secret: string, node = first) =>
      testNodes.clientWith({ addresses: [node.address], onlyThese: true, secret });
    const operator = await clientOf('w');
    const rights = { read: ['/config/**'], write: ['/locks/**'] };
    await operator.set('/ctl/access/app', accessFile(rights, 'app.one'));
    // A linearizable read ensures that the other nodes have the file too.
    for (const node of [second, third]) await (await clientOf('w', node)).get('/ctl/access/app');
    const apps = await Promise.all(nodes.map((node) => clientOf('app.one', node)));
    const locks = await Promise.all(apps.map((app, i) => app.lock(`/locks/${i}`)));
    await Promise.all(locks.map((lock) => lock.release()));
    for (const app of apps) {
      const refused = { code: 'ERR_ACCESS_DENIED' };
      await expect(app.set('/config/x', '')).rejects.toMatchObject(refused);
    }
    const from = (await operator.revision()) + 1;
    const watches = apps.map((app) => app.watch('/**', { from }));
    await operator.set('/private/x', 'hidden');
    await operator.set('/config/x', 'shown');
    for (const watch of watches) {
      for await (const { path, body } of watch) {
        expect(path).toMatch(/^\/(locks|config)\//);
        if (textOf(body) === 'shown') break;
      }
    }
    const waiting = apps.map(async (app) => {
      for await (const { path } of app.watch('/**')) expect(path).toBeUndefined();
    });
    const ended = Promise.allSettled(waiting);
    await operator.delete('/ctl/access/app');
    const ends = await ended;
    const denied = expect.objectContaining({ code: 'ERR_ACCESS_DENIED' });
    expect(ends).toEqual(nodes.map(() => ({ status: 'rejected', reason: denied })));
  } finally {
    await testNodes.end();
  }
});
