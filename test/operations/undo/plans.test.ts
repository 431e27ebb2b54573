// Which writes an undo takes back, and which files it leaves alone.
import { describe, expect, it } from 'vitest';
import { del, put } from '../../../src/client/connect/index.ts';
import { countFiles, formatChangeName, formatRange } from '../../../src/core/undo/index.ts';
import { findUnselectedWrites } from '../../../src/operations/undo/risks.ts';
import { useSite } from './site.ts';

const site = useSite();
const { path } = site;

describe('files with a lease', () => {
  it('neither revives nor removes a lock', async () => {
    const released = await site.program.lock(path('a'));
    const to = await site.program.revision();
    await released.release();
    const held = await site.program.lock(path('b'));
    const { plan } = await site.plan({ to });
    expect(plan.changes).toEqual([]);
    expect(plan.listSkipped('leased').map((file) => file.path)).toEqual([released.path, held.path]);
    await held.release();
  });

  it.each(['to', 'change'])(
    'restores a permanent file that one replaced, with --%s',
    async (kind) => {
      const to = await site.write({ a: 'permanent' });
      const change = await site.change((user) => user.set(path('a'), 'brief', { ttl: '1h' }));
      await site.undo(kind === 'to' ? { to } : { change });
      const file = await site.program.get(path('a'));
      expect([file.text(), file.lease]).toEqual(['permanent', 0]);
    },
  );
});

describe('the writes of one change', () => {
  it.each([
    ['follow its writes', { new: '3', 'a/x': null, 'a/y': null }, { new: '3' }],
    [
      'alternate with its writes',
      { 'b/x': '1', 'a/x': null, 'b/y': '2', 'a/y': null },
      { 'b/x': '1', 'b/y': '2' },
    ],
  ])('undoes only the deletions by their range, if they %s', async (_, writes, kept) => {
    const before = { 'a/x': '1', 'a/y': '2' };
    await site.write(before);
    await site.change(writes);
    const { deletions } = (await site.listChanges()).at(-1);
    await site.undo({ change: formatRange(deletions) });
    expect(await site.read()).toEqual({ ...before, ...kept });
  });

  it('undoes the writes too by the range of a change that starts with a deletion', async () => {
    await site.write({ a: '1', c: '1' });
    const ifTrue = [del(path('a')), put(path('b'), '2'), del(path('c'))];
    await site.change((user) => user.transact({ ifTrue }));
    await site.undo({ change: formatRange((await site.listChanges()).at(-1)) });
    expect(await site.read()).toEqual({ a: '1', c: '1' });
  });

  it('undoes a range of several commands by author and kind', async () => {
    const before = await site.write({ a: '1', b: '1' });
    for (const files of [{ a: null }, { c: '2' }, { b: null }]) await site.change(files);
    await site.undo({ change: `${before + 1}-${await site.program.revision()}` });
    expect(await site.read()).toEqual({ a: '1', b: '1', c: '2' });
  });

  it('guesses per connection, and never divides a transaction', async () => {
    const other = await site.nodes.clientWith({ uri: site.address });
    // A pause also ends a guess, so the requests are sent together.
    await Promise.all([
      site.program.set(path('a'), '1'),
      other.set(path('x'), 'other'),
      site.program.set(path('b'), '1'),
      site.program.transact({ ifTrue: [put(path('c'), '2'), put(path('b'), '2')] }),
    ]);
    const changes = await site.listChanges();
    expect(changes.map(({ id }) => id)).toEqual([null, null, null]);
    expect(changes.map(countFiles).sort()).toEqual([1, 2, 2]);
    await site.undo({
      change: formatChangeName(changes.find(({ first }) => first.path === path('a'))),
    });
    expect(await site.read()).toEqual({ b: '2', c: '2', x: 'other' });
  });

  it('joins the HTTP requests that send the same id', async () => {
    const write = (name: string, id: string) =>
      fetch(`http://${site.address}/v1/tree${path(name)}`, {
        method: 'PUT',
        headers: { 'doozer-change': id },
      });
    const change = (await write('a', 'new')).headers.get('doozer-change');
    await write('b', change);
    await write('c', 'new');
    await site.undo({ change });
    expect(await site.read()).toEqual({ c: '' });
  });

  it('finds the source of a move if only the file that it overwrote is selected', async () => {
    await site.write({ a: 'only copy', b: 'other' });
    const change = await site.change({ b: 'only copy', a: null });
    const { plan, target } = await site.plan({ change, paths: ['b'] });
    expect(await findUnselectedWrites(site.program, target, plan)).toMatchObject({
      movedFrom: path('a'),
    });
  });
});

describe('later changes', () => {
  it('ignores one while it is undone', async () => {
    await site.write({ a: 'right' });
    const first = await site.change({ a: 'wrong' });
    const undo = await site.undo({ change: await site.change({ a: 'worse' }) });
    const redo = await site.undo({ change: undo.id });
    expect((await site.plan({ change: first })).skipped).toEqual({ a: 'changedLater' });
    await site.undo({ change: redo.id });
    await site.undo({ change: first });
    expect(await site.read()).toEqual({ a: 'right' });
  });

  it('ignores those that --to has undone', async () => {
    await site.write({ a: 'right' });
    const change = await site.change({ a: 'wrong' });
    const to = await site.program.revision();
    for (const a of ['worse', 'worst']) await site.change({ a });
    await site.undo({ to });
    await site.undo({ change });
    expect(await site.read()).toEqual({ a: 'right' });
  });
});

it('takes a lowered number for a counter only if a program may have written it', async () => {
  const to = await site.write({ port: '80' });
  const first = await site.change({ port: '8080' });
  const second = await site.change({ port: '9090' });
  const ofSecond = await site.undo({ change: second });
  for (const { plan } of [ofSecond, await site.plan({ to }), await site.undo({ change: first })])
    expect([plan.changes.length, plan.listLoweredCounters()]).toEqual([1, []]);
  await site.program.count(path('port'), 1);
  expect((await site.plan({ to })).plan.listLoweredCounters()).toEqual([path('port')]);
});
