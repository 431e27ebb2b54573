// The checks of the formats that 0.5.0 introduced, except those of mirrors and doozer-etcd.

import { existsSync, readdirSync, rmSync } from 'node:fs';
import { expect } from 'vitest';
import { freePorts } from '../../firedrills/support/processes.ts';
import { eventually } from '../support/until.ts';
import { isStable, parseLines, readChanges, setClock, survivesRestore } from './sample-support.ts';

export const checks = [];
const sample = (title, options, run) => checks.push({ title, since: '0.5.0', ...options, run });

const undo = 'doozer -a 127.0.0.1:15170 --json undo';

function openChanges(sandbox) {
  // The node would drop its history a year after the sample was made.
  const { by } = parseLines(sandbox.read('expected-changes-list.jsonl')).at(-1);
  const clock = setClock(Date.parse(by.time) + 3_600_000);
  sandbox.start('current', 'doozerd --config changes.yaml --history 365d', clock);
  return sandbox.client('127.0.0.1:15170');
}

async function expectPlans(sandbox, flags = '') {
  const expected = sandbox.lines('expected-changes-plans.txt');
  const found = [];
  for (const id of new Set(expected.map((line) => line.split(' ')[0]))) {
    const plan = await sandbox.output(`${undo} --change ${id} --dry-run${flags}`);
    found.push(
      ...plan
        .trimEnd()
        .split('\n')
        .map((line) => `${id} ${line}`),
    );
  }
  expect(found).toEqual(expected);
}

sample(
  'a node has the change of each write, from its history and its log',
  { needs: ['changes'] },
  async (sandbox) => {
    const client = await openChanges(sandbox);
    await sandbox.expectFiles(client, 'changes');
    const tags = (await readChanges(client, '/**tagged**')).map(
      ({ kind, path, revision, source }) =>
        [kind, path, revision, source.tag, source.firstRevision].join(' '),
    );
    expect(tags).toEqual(sandbox.lines('expected-changes-tags.txt'));
    const list = parseLines(await sandbox.output(`${undo} /tagged /tagged-2`));
    expect(list.filter(({ part }) => !part || sandbox.version !== '0.5.0')).toMatchObject(
      parseLines(sandbox.read('expected-changes-list.jsonl')),
    );
    await expectPlans(sandbox);
  },
);

sample(
  'the backup has the change of each write',
  { needs: ['changes', 'store-changes'] },
  async (sandbox) => {
    rmSync(sandbox.path('changes/history'));
    await openChanges(sandbox);
    await expectPlans(sandbox, ' --backup store-changes');
  },
);

sample(
  'a spare that has rejoined follows its cluster, and retains its earlier data',
  { needs: ['changes', 'rejoined'] },
  async (sandbox) => {
    const client = await openChanges(sandbox);
    const spare = await sandbox.open('changes', 15171, 'rejoined');
    await sandbox.expectFiles(spare, 'changes');
    await client.set('/new', 'x');
    expect((await spare.get('/new')).text()).toBe('x');
    expect(readdirSync(sandbox.path('rejoined/aside/1'))).toEqual(
      expect.arrayContaining(['log', 'redundant', 'snapshots']),
    );
  },
);

sample(
  'no node starts after an interrupted restore, and its command finishes it',
  { needs: ['half-restored', 'store-changes'], isSlow: true },
  async (sandbox) => {
    const [port] = await freePorts(1);
    const options = `-c changes -l 127.0.0.1:${port}`;
    expect(
      await sandbox.run('current', `doozerd ${options} --data-dir half-restored`),
    ).toMatchObject({
      code: 1,
      err: expect.stringContaining('doozerd restore half-restored --from store-changes'),
    });
    await sandbox.output(`doozerd restore half-restored --from store-changes ${options}`);
    const client = await sandbox.open('changes', port, 'half-restored');
    await sandbox.expectFiles(client, 'changes', survivesRestore);
  },
);

sample(
  'a backup is read on both sides of the fence of its upgrade',
  { needs: ['store-upgraded'] },
  async (sandbox) => {
    const early = sandbox.read('expected-store-upgraded-early.rev').trim();
    expect(await sandbox.output(`doozer backup get -at ${early} store-upgraded /moment`)).toBe(
      'early',
    );
    const { client, port } = await sandbox.restore('lone', 'store-upgraded');
    await sandbox.expectFiles(client, 'upgraded', survivesRestore);
    await (await sandbox.openEtcd(port)).expectKeys('upgraded');
  },
);

sample('a node knows its lost value, and has all others', { needs: ['lost'] }, async (sandbox) => {
  const client = await sandbox.open('lost', 15172, 'lost');
  const doozer = 'doozer -a 127.0.0.1:15172 --json lost-keys';
  expect(parseLines((await sandbox.run('current', doozer)).out)).toEqual(
    parseLines(sandbox.read('expected-lost-keys.jsonl')),
  );
  await sandbox.output(`${doozer} --drop --yes`);
  await sandbox.expectFiles(client, 'lost', isStable);
});

sample(
  'a load retains every unsaved version of a kept directory',
  { needs: ['kept-here', 'keep-moved'] },
  async (sandbox) => {
    const line = 'doozer run -local -state state -keep kept-here=keep-moved shop --'.split(' ');
    const run = sandbox.start('current', [...line, 'sh', '-c', 'echo started; exec sleep 1000']);
    await eventually(() => expect(run.output).toMatch(/^started/m));
    expect(sandbox.read('kept-here/a.txt')).toBe(sandbox.read('expected-keep-moved.txt'));
    expect(existsSync(sandbox.path('kept-here/unsaved.txt'))).toBe(false);
    const retained = readdirSync(sandbox.path('kept-here/.doozer'), { recursive: true })
      .filter((name) => name.endsWith('/unsaved.txt'))
      .map((name) => sandbox.read(`kept-here/.doozer/${name}`));
    expect(retained.sort()).toEqual(['unsaved 1\n', 'unsaved 2\n', 'unsaved 3\n']);
  },
);
