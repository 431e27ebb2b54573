// The checks of the formats that 0.9.0 introduced.

import { mkdirSync, writeFileSync } from 'node:fs';
import { expect } from 'vitest';
import { runUntil, started } from './samples-0.8-agents.ts';

export const checks = [];
const sample = (title, options, run) => checks.push({ title, since: '0.9.0', ...options, run });

sample(
  'a run that had no data option gets --keep without a choice only on its own machine',
  { needs: ['services', 'unkept-state'] },
  async (sandbox) => {
    const client = await sandbox.open('services', 15191, 'services');
    expect((await client.get('/run/plain/unkept')).text()).toBe(
      sandbox.read('expected-plain-unkept.txt'),
    );
    for (const name of ['store', 'data', 'other-data']) mkdirSync(sandbox.path(name));
    writeFileSync(sandbox.path('data/a.txt'), 'latest');
    await sandbox.output('doozer backup init store');
    const run = (state, directory, pattern) =>
      runUntil(
        sandbox,
        `--one --length 5m --state ${state} --keep ${directory}=store`,
        pattern,
        'plain',
      );

    const other = await run('other-state', 'other-data', 'ran last on vm, without --keep');
    await other.stop();
    expect(other.output).not.toMatch(started);
    await run('unkept-state', 'data', started);
    expect(sandbox.read('data/a.txt')).toBe('latest');
  },
);
