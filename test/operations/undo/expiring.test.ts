// What an undo does with files that have a TTL.
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { toExpiry } from '../../../src/base/index.ts';
import { applySteps } from '../../../src/operations/files/steps.ts';
import { planTransfer } from '../../../src/operations/files/transfer.ts';
import { isPartOfMove } from '../../../src/operations/history/changes.ts';
import { planUndo } from '../../../src/operations/undo/one-change.ts';
import { useSite } from './site.ts';

const site = useSite();
const { path } = site;
const operation = { name: 'the test', resumeAdvice: '' };

const readLease = async (name: string) => (await site.program.get(path(name)))?.lease;

async function setKey(name: string, body = name, client = site.program): Promise<number> {
  await client.set(path(name), body, { ttl: '7d' });
  return readLease(name);
}

const planMove = (user, source: string, target: string, isMove = true) =>
  planTransfer(user, {
    source: path(source),
    target: path(target),
    isDirectory: true,
    isMove,
    ifAbsent: false,
  });

const move = (source: string, target: string) =>
  site.change(async (user) =>
    applySteps(user, (await planMove(user, source, target)).readSteps(), operation),
  );

/** Passes the history of the next plans through `edit`. */
function editHistory(edit): void {
  const { admin } = site.program;
  const read = admin.history.bind(admin);
  const spy = vi
    .spyOn(admin, 'history')
    .mockImplementation(async (query) => edit(await read(query)));
  onTestFinished(() => spy.mockRestore());
}

/** As in the older part of the history. */
const dropWritesOfPrograms = (page) => ({
  ...page,
  completeAfter: page.through,
  changes: page.changes.filter(({ source }) => source?.purpose?.client === 'command'),
});

describe.each([
  ['to', false],
  ['change', false],
  ['to', true],
  ['change', true],
])('with --%s, and gaps: %s', (kind, hasGaps) => {
  function undo(to: number, change: string) {
    if (hasGaps) editHistory(dropWritesOfPrograms);
    return site.undo(kind === 'to' ? { to } : { change });
  }

  it('restores what an operator deleted or overwrote, and leaves the rest to the programs', async () => {
    const expiries = [await setKey('deleted'), await setKey('overwritten')];
    for (const name of ['logout', 'rewritten', 'late-logout']) await setKey(name);
    const to = await site.program.revision();
    expiries.push(await setKey('newer'));
    await site.write({ logout: null });
    const change = await site.change({
      deleted: null,
      newer: null,
      overwritten: 'wrong',
      rewritten: null,
    });
    await site.user.set(path('late-logout'), 'wrong', { lease: await readLease('late-logout') });
    await site.write({ 'late-logout': null });
    await setKey('rewritten', 'again');
    await setKey('since');

    const { skipped } = await undo(to, change);
    expect(await site.read()).toEqual({
      deleted: 'deleted',
      newer: 'newer',
      overwritten: 'overwritten',
      rewritten: 'again',
      since: 'since',
    });
    expect(await Promise.all(['deleted', 'overwritten', 'newer'].map(readLease))).toEqual(expiries);
    expect(skipped).toMatchObject({ rewritten: 'program', 'late-logout': 'program' });
  });

  it('moves files back, except those that a program has used at the new path', async () => {
    const expiry = await setKey('old/a');
    await setKey('old/logout');
    const to = await site.program.revision();
    const change = await move('old', 'new');
    await site.write({ 'new/logout': null });
    await undo(to, change);
    expect([await site.read(), await readLease('old/a')]).toEqual([{ 'old/a': 'old/a' }, expiry]);
  });
});

it('restores the expiry that a command only replaced', async () => {
  const expiry = await setKey('a');
  await site.undo({ change: await site.change((user) => user.set(path('a'), 'a', { ttl: '1h' })) });
  expect(await readLease('a')).toBe(expiry);
});

it('takes back an undo, and does not repeat one after a logout', async () => {
  await setKey('a');
  await setKey('logout');
  const change = await site.change({ a: null, logout: null });
  const { id } = await site.undo({ change });
  await site.write({ logout: null });
  await site.undo({ change: id });
  expect(await site.read()).toEqual({});
  expect((await site.undo({ change })).skipped).toEqual({ logout: 'program' });
  expect(await site.read()).toEqual({ a: 'a' });
});

it('leaves the key that a script has claimed, and the deletions of a program that names its change', async () => {
  await setKey('a');
  const to = await site.program.revision();
  await site.change((user) => setKey('claimed', 'x', user), { action: 'put --if-absent' });
  const change = await site.change({ a: null }, { client: 'program' });
  expect((await site.undo({ change })).skipped).toEqual({ a: 'program' });
  expect((await site.undo({ to })).skipped).toEqual({ a: 'program', claimed: 'program' });
});

it('does not restore a lock that has a TTL', async () => {
  site.directory = '/lock';
  await setKey('a');
  expect((await site.undo({ change: await site.change({ a: null }) })).skipped).toEqual({
    a: 'leased',
  });
});

it("finds a rename from the web view's Revert", async () => {
  const expiry = await setKey('old/a');
  await move('old', 'new');
  const { revision } = await site.program.get(path('new/a'));
  expect(await isPartOfMove(site.program, revision)).toBe(true);
  const { plan } = await planUndo(site.program, '/', revision);
  await applySteps(site.user, plan.readSteps(), operation);
  expect([await site.read(), await readLease('old/a')]).toEqual([{ 'old/a': 'old/a' }, expiry]);
});

it('changes neither end of a move if the node does not report expiries', async () => {
  await setKey('old/a');
  const change = await move('old', 'new');
  const strip = (version) => version && { ...version, expiry: undefined };
  editHistory((page) => ({
    ...page,
    passedExpiry: undefined,
    changes: page.changes.map((one) => ({ ...strip(one), previous: strip(one.previous) })),
  }));
  expect((await site.undo({ change })).skipped).toEqual({ 'old/a': 'oldNode', 'new/a': 'oldNode' });
});

describe('an expiry that has passed', () => {
  it('is skipped by the plan, which deletes the file that replaced its version', async () => {
    await setKey('deleted');
    const expiry = await setKey('overwritten');
    await site.program.set(path('later'), 'x', { ttl: '8d' });
    const change = await site.change({ deleted: null, later: null, overwritten: 'wrong' });
    editHistory((page) => ({ ...page, passedExpiry: expiry }));
    expect((await site.undo({ change })).skipped).toEqual({ deleted: 'expired' });
    expect(await site.read()).toEqual({ later: 'x' });
  });

  it('fails no other write of its transaction', async () => {
    const revision = await site.write({ overwritten: 'wrong' });
    const write = (name, lease, more = {}) => ({
      write: { path: path(name), body: new Uint8Array(), revision: 0, lease, ...more },
    });
    const steps = [
      write('deleted', toExpiry(0)),
      write('overwritten', toExpiry(0), { revision, mustExist: true }),
      write('permanent', 0),
    ];
    const expired = [];
    const onExpired = async (own) => void expired.push(own);
    const result = await applySteps(site.user, steps, { ...operation, onExpired });
    expect([result, expired]).toEqual([{ count: 2, isAtomic: true }, [path('deleted')]]);
    expect(await site.read()).toEqual({ permanent: '' });
  });

  it('does not fail a move that has read the file', async () => {
    await setKey('old/a');
    await site.write({ 'old/b': 'b' });
    const steps = await Array.fromAsync((await planMove(site.user, 'old', 'new')).readSteps());
    await site.write({ 'old/a': null });
    expect(await applySteps(site.user, steps, operation)).toEqual({ count: 1, isAtomic: true });
    expect(await site.read()).toEqual({ 'new/b': 'b' });
  });
});
