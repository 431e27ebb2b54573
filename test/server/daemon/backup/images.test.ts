// @slow
// Nodes with real copier processes start from copies of a data directory, or with an old store.
import { cpSync, existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, test } from 'vitest';
import { startProgram } from '../../../cli/program.ts';
import { findFreeAddress } from '../../../support/free-addresses.ts';
import { until } from '../../../support/until.ts';
import { runOfflineCommand, TestNodes } from '../support/test-nodes.ts';

const nodes = new TestNodes();
afterEach(() => nodes.end());

async function doozer(...args) {
  const { exit, said } = startProgram(['doozer', ...args]);
  const { code: status } = await exit;
  return { status, text: `${said.output}${said.errors}`.replaceAll(/\s+/g, ' ') };
}

async function createStore(name) {
  const url = nodes.data(name);
  mkdirSync(url);
  expect((await doozer('backup', 'init', url)).status).toBe(0);
  const keep = { everyMs: 86_400_000, dailyMs: 86_400_000 };
  const program = join(import.meta.dirname, '../../../../bin/doozerd.js');
  return { url, keyFile: null, everyMs: 100, keep, program };
}

/** Starts a sole voter. `take` returns a key, or the error's code. It retries while the copier starts. */
async function start(name, backup, options = {}) {
  const node = await nodes.start(name, { backup, minVoters: 1, ...options });
  const client = await nodes.client(node);
  const take = async (form) => {
    const response = await fetch(`http://${node.address}/v1/keys/${form}?form=${form}`, {
      method: 'POST',
    });
    if (response.ok) return (await response.text()).trim();
    const { code } = await response.json();
    return code === 'ERR_STORE_UNREACHABLE' ? take(form) : code;
  };
  const conflict = async () =>
    (await client.admin.health()).alarms.find(({ name }) => name === 'backup-conflict');
  const isCopying = async () => (await client.admin.health()).backup.state === 'copying';
  return { node, client, take, conflict, isCopying };
}

/** Leaves the image of a stopped cluster in `image`, and returns the keys that it had issued. */
async function takeImage(backup, options) {
  const { node, take, isCopying } = await start('production', backup, options);
  await until(isCopying, 'the copier has started');
  const keys = [await take('number'), await take('short')];
  await node.stop();
  cpSync(nodes.data('production'), nodes.data('image'), { recursive: true });
  return keys;
}

test('a cluster that returns to an old snapshot accepts writes, but issues no key again', async () => {
  const backup = await createStore('store');
  await takeImage(backup);
  const production = await start('production', backup);
  expect([await production.take('number'), await production.take('short')]).toEqual([
    '1000000000002',
    '2',
  ]);
  await production.node.stop();

  const { client, conflict, node, take } = await start('image', backup, {
    historyRevisions: 200,
    eventSeconds: 0,
  });
  await until(conflict, 'the alarm is raised');
  expect([await take('number'), await take('short')]).toEqual(Array(2).fill('ERR_STORE_REFUSED'));
  expect(await take('uuid')).toMatch(/^[0-9a-f-]{36}$/);
  const revision = await client.set('/a', 'x');
  await Promise.all(Array.from({ length: 600 }, () => client.set('/a', 'y')));
  const undo = ['undo', '/a', '--to', `doozer:${revision}`, '--dry-run', '--address', node.address];
  await expect
    .poll(async () => (await doozer(...undo)).text)
    .toContain("another cluster's history");
  const { status, text } = await doozer('backup', 'status', '--address', node.address);
  expect([status, text]).toEqual([2, expect.stringContaining('--force --yes DIR')]);
});

/** Returns a function that returns the store to its present contents. */
function snapshotStore({ url }) {
  cpSync(url, `${url}.old`, { recursive: true });
  return () => {
    rmSync(url, { recursive: true });
    cpSync(`${url}.old`, url, { recursive: true });
  };
}

const recordFile = (name) => join(nodes.data(name), 'conflict');

test('a conflict survives a restart and a rollback of the store, until the cluster becomes a copy', async () => {
  const backup = await createStore('store');
  await takeImage(backup);
  const rollBack = snapshotStore(backup);
  const production = await start('production', backup);
  await production.take('short');
  await production.node.stop();
  let image = await start('image', backup);
  await until(() => existsSync(recordFile('image')), 'the conflict is recorded');
  for (const isDamaged of [false, true]) {
    await image.node.stop();
    rollBack();
    if (isDamaged) writeFileSync(recordFile('image'), 'damaged');
    image = await start('image', backup);
    expect(await image.conflict()).toBeDefined();
    expect(await image.take('short')).toBe('ERR_STORE_REFUSED');
    await until(
      async () => (await image.conflict()).next.includes('new-epoch'),
      'the copier has given its advice',
    );
    expect(await image.take('number')).toBe('ERR_STORE_REFUSED');
  }
  await image.node.stop();

  const { status } = await runOfflineCommand('new-epoch', '--copy', '--yes', nodes.data('image'));
  expect([status, existsSync(recordFile('image'))]).toEqual([0, false]);
  const { node, client } = await start('image', await createStore('own'));
  await client.get('/any');
  expect((await client.admin.health()).alarms.map(({ name }) => name)).toContain('keys-on-hold');
  const run = async (...args) => (await doozer(...args, '--address', node.address)).text;
  expect(await run('status')).toContain('has keys-on-hold');
  for (const space of ['number', 'short']) await run('keys', '--begin', '900', space);
  await until(async () => !(await run('status')).includes('keys-on-hold'), 'the alarm is cleared');
});

/** Leaves a stopped cluster in `image` that has recorded a conflict, and returns how to erase the other history. */
async function recordConflict(backup) {
  await takeImage(backup);
  const rollBack = snapshotStore(backup);
  const production = await start('production', backup);
  await production.take('short');
  await production.node.stop();
  const image = await start('image', backup);
  await until(() => existsSync(recordFile('image')), 'the conflict is recorded');
  await image.node.stop();
  return rollBack;
}

test('a new member records a conflict that the store has lost, and refuses keys', async () => {
  const backup = await createStore('store');
  (await recordConflict(backup))();
  const image = await start('image', backup);
  await image.client.set('/after', 'x');
  const spare = await start('spare', backup, { attach: [image.node.address] });
  await until(() => existsSync(recordFile('spare')), 'the new member has the record');
  await until(spare.conflict, 'the new member has the alarm');
  for (const { take } of [image, spare]) expect(await take('short')).toBe('ERR_STORE_REFUSED');
  expect(existsSync(recordFile('image'))).toBe(true);
  await spare.node.stop();
  // An upload by the new member would have put this cluster's log into the store.
  expect((await doozer('backup', 'get', backup.url, '/after')).status).not.toBe(0);
});

test("a member's conflict with the stored cluster does not spread, and goes aside with its data", async () => {
  const backup = await createStore('store');
  const leader = await start('leader', backup);
  await leader.take('short');
  const options = { attach: [leader.node.address], listen: await findFreeAddress() };
  const first = await start('spare', backup, options);
  await first.client.set('/a', 'x');
  await first.node.stop();
  writeFileSync(recordFile('spare'), 'damaged');
  const spare = await start('spare', backup, options);
  await until(
    async () => (await leader.take('short')) === 'ERR_STORE_REFUSED',
    'the leader has received the conflict',
  );
  await until(async () => {
    const { alarms } = await leader.client.admin.health();
    // The second replaces the first once the leader's copier has read the spare's note in the store.
    return alarms.some(({ name }) => ['keys-not-backed-up', 'backup-conflict'].includes(name));
  }, 'the leader reports that it refuses keys');
  const { nodeId: id } = await spare.client.admin.health();
  await leader.client.admin.changeMembership({ kind: 'remove', id }, null);
  await until(async () => /^\d+$/.test(await leader.take('short')), 'keys are issued again');
  await until(async () => (await leader.client.admin.health()).members.length === 2, 'it rejoins');
  const records = ['leader', 'spare', 'spare/aside/1'].map((name) => existsSync(recordFile(name)));
  expect(records).toEqual([false, false, true]);
});

test("a member that has run on a copy's directory forgets its conflict in the stored cluster", async () => {
  const backup = await createStore('store');
  await recordConflict(backup);
  const leader = await start('production', backup);
  const options = { attach: [leader.node.address], listen: await findFreeAddress() };
  const first = await start('spare', backup, options);
  await first.client.set('/a', 'x');
  await first.node.stop();
  cpSync(recordFile('image'), recordFile('spare'));
  const spare = await start('spare', backup, options);
  await until(() => !existsSync(recordFile('spare')), 'the record is removed');
  for (const { take } of [leader, spare])
    await until(async () => /^\d+$/.test(await take('short')), 'keys are issued');
  expect(existsSync(recordFile('production'))).toBe(false);
});

test.each([
  ['continues the keys if the store has the other history', false, ['--force'], /^\d{5}$/],
  ['holds the keys if the store has lost it', true, ['--force'], /^ERR_/],
  ['also holds them without --force', true, [], /^ERR_/],
])('a new epoch after a conflict %s', async (_, isLost, options, key) => {
  const backup = await createStore('store');
  const rollBack = await recordConflict(backup);
  if (isLost) rollBack();
  const args = ['--backup', backup.url, ...options, '--yes', nodes.data('image')];
  const { output, status } = await runOfflineCommand('new-epoch', ...args);
  expect([status, output.includes('none are issued')]).toEqual([0, isLost]);
  expect(await (await start('image', backup)).take('short')).toMatch(key);
});

test.each([false, true])(
  'a restore during a conflict holds the keys, since the store may have lost a history: %s',
  async (isLost) => {
    const backup = await createStore('store');
    const rollBack = await recordConflict(backup);
    if (isLost) rollBack();
    const image = await start('image', backup);
    const list = async () => (await doozer('backup', 'list', backup.url)).text;
    await until(async () => / 2 fork /.test(await list()), 'the note is stored');
    await image.node.stop();
    const args = ['--from', backup.url, '--cluster', 'test', '--replace', '--force'];
    const { output, status } = await runOfflineCommand('restore', nodes.data('restored'), ...args);
    expect([status, output]).toEqual([0, expect.stringContaining('none are issued')]);
  },
);

test('a cluster stays superseded after a restart and a rollback of the store', async () => {
  const backup = await createStore('store');
  await takeImage(backup);
  const rollBack = snapshotStore(backup);
  const force = ['--backup', backup.url, '--force', '--yes', nodes.data('image')];
  expect((await runOfflineCommand('new-epoch', ...force)).status).toBe(0);
  const first = await nodes.start('production', { backup, minVoters: 1 });
  await until(() => existsSync(recordFile('production')), 'the successor is recorded');
  await first.stop();
  rollBack();
  // A new epoch would issue the successor's keys again.
  for (const options of [[], ['--force']]) {
    const args = ['--backup', backup.url, ...options, '--yes', nodes.data('production')];
    const refused = await runOfflineCommand('new-epoch', ...args);
    expect([refused.status, refused.errors]).toEqual([
      2,
      expect.stringContaining("lacks the successor's epoch 2"),
    ]);
  }
  const { address } = await nodes.start('production', { backup, minVoters: 1 });
  const response = await fetch(`http://${address}/v1/keys/short?form=short`, { method: 'POST' });
  expect((await response.json()).code).toBe('ERR_SUPERSEDED');
  const readStatus = async () => (await doozer('backup', 'status', '--address', address)).text;
  await until(async () => (await readStatus()).includes('the store has lost'), 'the loss is shown');
});

test('a copy that loses the race blocks the automatic restore until the real cluster is confirmed', async () => {
  const backup = await createStore('store');
  await takeImage(backup);
  const production = await start('production', backup);
  await production.take('short');
  const staging = await start('image', backup);
  await until(production.conflict, 'the real cluster has the alarm');
  expect([await production.take('short'), await staging.take('short')]).toEqual([
    '3',
    'ERR_STORE_REFUSED',
  ]);
  const { status, text } = await doozer('backup', 'status', '--address', production.node.address);
  expect([status, text]).toEqual([
    1,
    expect.stringMatching(/doozer backup confirm --cluster [A-Z2-7]{16} /),
  ]);
  expect((await doozer('backup', 'list', backup.url)).text).toMatch(/ 2 fork /);
  expect((await doozer('backup', 'get', backup.url, '/ctl/keys/short')).text).toContain(
    'warning: two clusters',
  );

  await staging.node.stop();
  expect((await doozer('backup', 'confirm', '--cluster', 'test', backup.url)).status).toBe(0);
  await until(async () => !(await production.conflict()), 'the alarm is cleared');
});

test('empty nodes do not restore from a retired store, and a forced restore holds the keys', async () => {
  const [old, listen] = [await createStore('old'), await findFreeAddress()];
  await takeImage(old, { listen });
  for (let i = 0; i < 2; i++) expect((await doozer('backup', 'retire', old.url)).status).toBe(0);
  expect((await doozer('backup', 'retire', '--cluster', 'other', old.url)).text).toContain(
    'contains nothing for',
  );

  const options = ['--cluster', 'test', '--listen', listen, '--web', 'false', '--backup', old.url];
  const empty = startProgram(['doozerd', ...options, '--data-dir', nodes.data('empty')]);
  await until(
    () => empty.said.errors.includes('has moved its backup'),
    'the node explains its wait',
  );
  empty.child.kill();
  await empty.exit;

  const restore = (...more) =>
    runOfflineCommand(
      'restore',
      nodes.data('restored'),
      '--from',
      old.url,
      '--cluster',
      'test',
      '--replace',
      ...more,
    );
  expect(await restore()).toMatchObject({
    status: 1,
    errors: expect.stringContaining('restore from that store'),
  });
  expect(await restore('--force')).toMatchObject({
    status: 0,
    output: expect.stringMatching(/^keys .*short/m),
  });
});
