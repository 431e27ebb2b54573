// @slow
// Plans from the part of the history that omits counters.

import { afterEach, expect, it, vi } from 'vitest';
import { limits } from '../../../src/base/index.ts';
import { doozer } from '../../../src/cli/doozer/main.ts';
import { planLines } from '../../operations/undo-lines.ts';
import { TestNodes } from '../../server/daemon/support/test-nodes.ts';
import { FakeTerminal } from '../fake-terminal.ts';

const nodes = new TestNodes();
afterEach(async () => {
  vi.restoreAllMocks();
  await nodes.end();
});

it('restores what the gaps do not affect, and names the counters that they do', async () => {
  vi.spyOn(limits, 'historyEventBytesMax', 'get').mockReturnValue(40_000);
  vi.spyOn(limits, 'historyBytesMax', 'get').mockReturnValue(10_000);
  // In a history this small, every file would be busy.
  vi.spyOn(limits, 'historyBusyDivisor', 'get').mockReturnValue(0);
  const web = { web: '127.0.0.1:0', isWebAddressExplicit: true };
  const options = { minVoters: 1, dataDirectory: null, eventSeconds: 3600, ...web };
  const daemon = await nodes.start('a', options);
  const client = await nodes.client(daemon);
  async function run(line: string) {
    const terminal = new FakeTerminal('', { DOOZER_URI: daemon.address });
    const status = await doozer(line.split(' '), terminal);
    return { status, output: terminal.output, errors: terminal.errors };
  }
  const toPlan = ({ output }) => output.match(/^\w+ [^:\n]+(: it \w+ \w+)?/gm);
  const findId = ({ errors }) => /--change (\S+)/.exec(errors)[1];

  for (const path of ['old/text', 'old/again', 'busy', 'idle', 'reset'])
    await client.set(`/app/${path}`, '5');
  const before = await client.revision();
  const deletion = findId(await run('rm -r /app/old'));
  const deleted = await client.wait('/app/old/*', before + 1);
  const reset = findId(await run('cp /app/idle /app/reset'));
  for (const path of ['old/again', 'idle', 'reset']) await client.count(`/app/${path}`, 1);
  // Undoing this must not make the omitted increment look like the value of the copy.
  await run('put /app/reset 9');
  await run('undo --last --yes');
  await client.set('/other', 'permanent');
  const lease = await client.grant(60_000);
  const owner = await nodes.client(daemon);
  owner.admin.beginChange();
  await owner.set('/other', 'brief', { lease: lease.id });
  await lease.release();
  await Promise.all(Array.from({ length: 300 }, () => client.count('/app/busy', 1)));

  expect(toPlan(await run(`undo --change ${owner.admin.getChangeId()} --yes`))).toEqual([
    'restore /other',
  ]);
  const ofDeletion = await run(`undo --change ${deletion} --dry-run`);
  expect(toPlan(ofDeletion)).toEqual([
    'restore /app/old/text',
    'skip /app/old/again: it was changed',
  ]);
  const ofReset = await run(`undo --change ${reset} --dry-run`);
  expect(toPlan(ofReset)).toEqual(['skip /app/reset: it was changed']);
  const { lines, plan } = await planLines(client, '/app', deleted.revision);
  expect([lines, plan.skipped[0].file.path]).toEqual([['restore /app/old/text'], '/app/old/again']);
  expect(plan.gapsEndRevision).toBeGreaterThan(0);

  const toState = await run(`undo /app --to ${before} --yes`);
  expect(toPlan(toState).sort()).toEqual([
    'restore /app/old/text',
    'revert /app/old/again',
    'revert /app/reset',
    'skip /app/busy: it is a',
    'skip /app/idle: it is a',
  ]);
  expect(toState.errors).toMatch(/the history omits.*partly undone: 3 files changed; 2 files/s);
  expect((await client.get('/app/busy')).text()).toBe('305');
});
