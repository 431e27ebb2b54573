// The checks of the formats that 0.7.0 introduced for `doozer run --one`.

import { readFileSync, writeFileSync } from 'node:fs';
import { expect } from 'vitest';
import { eventually } from '../support/until.ts';
import { parseLines } from './sample-support.ts';

export const checks = [];
const sample = (title, { needs, ...options }, run) =>
  checks.push({ title, since: '0.7.0', needs: ['runs', ...needs], ...options, run });

const openRuns = (sandbox) => sandbox.open('runs', 15186, 'runs');

/** A kept directory records the address of its store, which was below /srv. Another one would count as a move. */
export function relocateStore(sandbox, directory) {
  const path = sandbox.path(directory, '.doozer/mark');
  writeFileSync(path, readFileSync(path, 'utf8').replace('/srv/', `${sandbox.folder}/`));
}

function startRun(sandbox, state, name, ...options) {
  const line = `doozer -a 127.0.0.1:15186 run --one --length 5m --state ${state}`.split(' ');
  const program = ['sh', '-c', 'echo program started; exec sleep 1000'];
  const run = sandbox.start('current', [...line, ...options, name, '--', ...program]);
  const prints = (pattern) => eventually(() => expect(run.output).toMatch(pattern));
  return { prints, started: () => prints(/^program started/m), run };
}

const names = ['final', 'open', 'unsaved'];
const readExpected = (sandbox) => parseLines(sandbox.read('expected-runs-last.jsonl'));

/** Verifies that the new start has continued the stored record. */
async function expectSuccessor(sandbox, client, name) {
  const { number } = readExpected(sandbox)[names.indexOf(name)];
  expect(await client.getJson(`/run/${name}/last`)).toMatchObject({ number: number + 1 });
}

sample('a node has the record of each run', { needs: [] }, async (sandbox) => {
  const client = await openRuns(sandbox);
  await sandbox.expectFiles(client, 'runs');
  const records = names.map((name) => client.getJson(`/run/${name}/last`));
  expect(await Promise.all(records)).toEqual(readExpected(sandbox));
});

for (const [directory, title, loads] of [
  ['one-final', 'continues without a load', false],
  ['one-older', 'loads the final save into an older copy', true],
])
  sample(
    `a run that was stopped ${title}`,
    { needs: ['one-state', directory, 'keep-final'], isSlow: !loads },
    async (sandbox) => {
      const client = await openRuns(sandbox);
      relocateStore(sandbox, directory);
      const { run, started } = startRun(
        sandbox,
        'one-state',
        'final',
        '--keep',
        `${directory}=keep-final`,
      );
      await started();
      expect(run.output.includes('was loaded')).toBe(loads);
      expect(sandbox.read(`${directory}/a.txt`)).toBe('started\nafter the copy\n');
      await expectSuccessor(sandbox, client, 'final');
    },
  );

sample(
  'a run whose machine died keeps its unsaved file',
  { needs: ['one-state', 'one-open', 'keep-open'], isSlow: true },
  async (sandbox) => {
    const client = await openRuns(sandbox);
    relocateStore(sandbox, 'one-open');
    await startRun(sandbox, 'one-state', 'open', '--keep', 'one-open=keep-open').started();
    expect(sandbox.read('one-open/a.txt')).toBe('started\n');
    await expectSuccessor(sandbox, client, 'open');
  },
);

sample(
  'a run whose final save failed makes another machine wait, and continues without a load',
  { needs: ['one-state', 'one-unsaved'], isSlow: true },
  async (sandbox) => {
    const client = await openRuns(sandbox);
    const commands = ['--save', 'true', '--load', 'echo loaded >one-unsaved/a.txt'];
    const other = startRun(sandbox, 'other-state', 'unsaved', ...commands);
    await other.prints(/--choose/);
    await startRun(sandbox, 'one-state', 'unsaved', ...commands).started();
    expect(other.run.output).not.toContain('program started');
    expect(sandbox.read('one-unsaved/a.txt')).toBe('loaded\nstarted\nstarted\n');
    await expectSuccessor(sandbox, client, 'unsaved');
  },
);
