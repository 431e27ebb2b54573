// Which command `--last` chooses.
import { expect, it } from 'vitest';
import { describeIntent } from '../../../src/core/undo/index.ts';
import { chooseLastCommand } from '../../../src/operations/undo/last-command.ts';
import { listNamedChanges } from '../../../src/operations/undo/named-changes.ts';
import { useSite } from './site.ts';

const site = useSite();
const user = { name: '', address: '127.0.0.1' };
const onWeb = { client: 'web', action: 'edit' };

async function choose(reader = user) {
  const selection = site.select();
  const named = await listNamedChanges(site.program, selection);
  return chooseLastCommand(named, selection, reader, (target) => site.planTarget(target));
}
const certainly = (id: string) => ({ last: { id }, skipped: [], rivals: [], doubt: null });

it("chooses no program's change, whatever the digits of its id", async () => {
  const mistake = await site.change({ mistake: '1' });
  const nonces = [...[...'0123456789abcdef'].map((digit) => `${digit}a2b3c4d`), '7ff81234'];
  for (const nonce of nonces) {
    const headers = { 'doozer-change': `${await site.program.revision()}:${nonce}` };
    await fetch(`http://${site.address}/v1/tree${site.path(nonce)}`, { method: 'PUT', headers });
  }
  expect(await site.listChanges()).toHaveLength(nonces.length + 1);
  expect(await choose()).toMatchObject(certainly(mistake));
});

it.each([{ name: 'deploy' }, { address: '127.0.0.2' }])(
  'chooses nothing for another user: %j',
  async (other) => {
    const id = await site.change({ a: '1' });
    expect([(await choose()).last.id, (await choose({ ...user, ...other })).last]).toEqual([
      id,
      null,
    ]);
  },
);

it('chooses a command again if its undo failed or covered only a part', async () => {
  await site.write({ a: '1', b: '1' });
  const earlier = await site.change({ kept: '1' });
  const change = await site.change({ a: null, b: null });
  await site.write({ 'a/in-the-way': '' });
  for (const paths of [['b'], ['']]) {
    await site.undo({ change, paths });
    expect(await choose()).toMatchObject(certainly(change));
  }
  await site.write({ 'a/in-the-way': null });
  await site.undo({ change });
  expect(await choose()).toMatchObject(certainly(earlier));
  expect(await site.read()).toEqual({ a: '1', b: '1', kept: '1' });
});

it('has a doubt if a later command wrote only a file with a lease', async () => {
  const wanted = await site.change({ a: 'wanted' });
  const lease = await site.user.grant(300_000);
  const brief = await site.change((client) => client.set(site.path('brief'), 'x', { lease }));
  expect(await choose()).toMatchObject({
    last: { id: wanted },
    doubt: { kind: 'notUndoable', change: { id: brief, logged: null } },
  });
});

it('steps back past a web edit that was undone with --change', async () => {
  const first = await site.change({ first: '1' });
  await site.undo({ change: await site.change({ a: 'wrong' }, onWeb) });
  expect(await choose()).toMatchObject(certainly(first));
});

it('takes a web edit for a rival, until that is reverted', async () => {
  const command = await site.change({ unrelated: '1' });
  await site.write({ a: 'right' });
  await site.change({ a: 'wrong' }, onWeb);
  const { last, rivals } = await choose();
  expect([last.id, rivals.map(({ logged }) => describeIntent(logged))]).toEqual([
    command,
    ['web edit'],
  ]);
  await site.change({ a: 'right' }, { ...onWeb, undoes: String(rivals[0].firstRevision) });
  expect(await choose()).toMatchObject(certainly(command));
});
