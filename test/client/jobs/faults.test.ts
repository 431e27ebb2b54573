// Puts each fault to each kind of job. docs/reference/jobs.md gives the reason for each difference between the columns.
import { describe, expect, it } from 'vitest';
import { createPrng } from '../../../src/base/index.ts';
import { toStandByMs } from '../../../src/client/jobs/schedule/order.ts';
import { collectWarnings } from '../warnings.ts';
import { outcomeOf, World } from '../world.ts';

const faultMs = 14_000;

/** The schedule is due after 2 s and 62 s. */
const calls = {
  lead: (client, work, options) =>
    client.lead('/job', '', (signal, { guard }) => work({ signal, guard }), options),
  once: (client, work, options) => client.once('/job', work, options),
  schedule: (client, work, options) => client.schedule('/job', '2 * * * * *', work, options),
  share: (client, work, options) => client.share('/job', 1, work, options),
};

const refuseWrites = (code, kinds) => ({
  begin({ node }) {
    node.refuse = ({ kind }) => (kinds.includes(kind) ? code : null);
  },
  end({ node }) {
    node.refuse = () => null;
  },
});
const growingWrites = ['create', 'enqueue', 'set', 'transact'];
const setMood = (process, mood) => Object.assign(process, { mood });

/** `victim` is the process whose function runs. In the phase "between", the observed one waits for a rival's run. */
const faults = {
  'a full quota': refuseWrites('ERR_QUOTA_EXCEEDED', growingWrites),
  'a full disk': refuseWrites('ERR_DISK_FULL', [...growingWrites, 'delete', 'grant', 'revoke']),
  'an outage': { begin: ({ node }) => node.die(), end: ({ node }) => setMood(node, 'up') },
  'a lost lease': { needsLease: true, begin: ({ world }) => world.cluster.revokeAllLeases() },
  'a stall': {
    needsLease: true,
    begin({ world }) {
      world.clock.jump(faultMs);
      world.cluster.revokeAllLeases();
    },
  },
  'a hang': { begin: ({ victim }) => setMood(victim, 'hangs') },
  'a throw': { begin: ({ victim }) => setMood(victim, 'throws') },
  'an abort': { begin: ({ own }) => own.stop.abort() },
  'close()': { begin: ({ own }) => void own.client.close() },
};

// A cell says how the call stands after 70 s, how often its function was called, how often that
// finished its work, and what the process warned of. A task of `lead` or `share` counts as finished
// if it still works at the end.
// biome-ignore format: aligned columns are easier to read.
const table = [
  //fault           phase      lead               once                  schedule          share
  ['a full quota', 'start',   'runs 1/1 quota',  'resolves 1/1 quota', 'runs 2/2 quota', 'runs 1/1 quota'],
  ['a full quota', 'during',  'runs 2/1 quota',  'resolves 2/1 quota', 'runs 3/2 quota', 'runs 2/1 quota'],
  ['a full quota', 'between', 'runs 2/1 quota',  'resolves 1/1 quota', 'runs 2/2 quota', 'runs 1/1'],
  ['a full disk',  'start',   'runs 1/1 disk',   'resolves 1/1 disk',  'runs 2/2 disk',  'runs 1/1 disk'],
  ['a full disk',  'during',  'runs 2/1 disk',   'resolves 2/1 disk',  'runs 3/2 disk',  'runs 2/1 disk'],
  ['a full disk',  'between', 'runs 1/1',        'resolves 1/1',       'runs 2/2',       'runs 1/1'],
  ['an outage',    'start',   'runs 1/1',        'resolves 1/1',       'runs 2/2',       'runs 1/1'],
  ['an outage',    'during',  'runs 2/1',        'resolves 2/1',       'runs 3/2',       'runs 2/1'],
  ['an outage',    'between', 'runs 1/1',        'resolves 1/1',       'runs 2/2',       'runs 1/1'],
  ['a lost lease', 'start',   'runs 2/1',        'resolves 1/1',       'runs 2/2',       'runs 1/1'],
  ['a lost lease', 'during',  'runs 2/1 lost',   'resolves 2/1 lost',  'runs 3/2 lost',  'runs 2/1 lost'],
  ['a lost lease', 'between', 'runs 1/1',        'resolves 1/1',       'runs 2/2',       'runs 1/1'],
  ['a stall',      'start',   'runs 1/1',        'resolves 1/1',       'runs 2/2',       'runs 1/1'],
  ['a stall',      'during',  'runs 2/1 stall',  'resolves 2/1 stall', 'runs 3/2 stall', 'runs 2/1 stall'],
  ['a stall',      'between', 'runs 1/1',        'resolves 1/1',       'runs 2/2',       'runs 1/1 stall'],
  ['a hang',       'start',   'runs 1/0',        'runs 1/0',           'runs 1/0 hang',  'runs 1/0'],
  ['a hang',       'during',  'runs 1/0',        'runs 1/0',           'runs 1/0 hang',  'runs 1/0'],
  ['a hang',       'between', 'runs 0/0',        'runs 0/0',           'runs 0/0',       'runs 0/0'],
  ['a throw',      'start',   'no database 1/0', 'no database 1/0',    'runs 3/2 throw', 'runs 2/1 throw'],
  ['a throw',      'during',  'no database 1/0', 'no database 1/0',    'runs 3/2 throw', 'runs 2/1 throw'],
  ['a throw',      'between', 'runs 1/1',        'resolves 1/1',       'runs 2/2',       'runs 1/1'],
  ['an abort',     'start',   'resolves 0/0',    'ERR_CANCELLED 0/0',  'resolves 0/0',   'resolves 0/0'],
  ['an abort',     'during',  'resolves 1/0',    'ERR_CANCELLED 1/0',  'resolves 1/0',   'resolves 1/0'],
  ['an abort',     'between', 'resolves 0/0',    'ERR_CANCELLED 0/0',  'resolves 0/0',   'resolves 0/0'],
  ['close()',      'start',   'resolves 0/0',    'ERR_STOPPED 0/0',    'resolves 0/0',   'resolves 0/0'],
  ['close()',      'during',  'resolves 1/0',    'ERR_STOPPED 1/0',    'resolves 1/0',   'resolves 1/0'],
  ['close()',      'between', 'resolves 0/0',    'ERR_STOPPED 0/0',    'resolves 0/0',   'resolves 0/0'],
];

const warningWords = {
  quota: /ERR_QUOTA_EXCEEDED/,
  disk: /ERR_DISK_FULL/,
  lost: /is lost: its file/,
  stall: /stalled for/,
  hang: /later times wait/,
  throw: /no database/,
};

/** The function makes a fenced write each second. That of `once` and `schedule` returns after five. */
function createProcess(world, name, seed, options) {
  const [client, stop] = [world.client({}, seed), new AbortController()];
  const process = { client, stop, mood: null, calls: 0, finished: 0, wroteAtMs: 0, result: null };
  const work = async ({ guard, signal }) => {
    process.calls++;
    for (let i = 0; i < 5 || ['lead', 'share'].includes(name); i++) {
      const { mood } = process;
      process.mood = null;
      if (mood === 'hangs') await new Promise(() => {});
      if (mood === 'throws') throw new Error('no database');
      if (signal.aborted) return;
      await client.set('/out', '', { guard });
      process.wroteAtMs = world.clock.now();
      await new Promise((resolve) => world.clock.after(1000, resolve));
    }
    process.finished++;
  };
  const start = () => {
    process.result = outcomeOf(calls[name](client, work, { ...options, signal: stop.signal }));
  };
  return Object.assign(process, { start });
}

const isOldestFirst = (dueMs) =>
  toStandByMs({ index: 0, count: 2 }, { path: '/job', dueMs, nextMs: null }, createPrng(1)) === 0;

async function observe(name, { begin, end, needsLease }, phase) {
  const [world, warnings] = [new World(), collectWarnings()];
  const [node] = world.nodes;
  const advanceTo = async (ms) => {
    while (world.clock.now() < ms) await world.clock.advance(500);
  };
  const own = createProcess(world, name, 1, {});
  const rival = createProcess(world, name, 2, { onRetry: () => {} });
  const scene = { world, node, own, victim: phase === 'between' ? rival : own };
  if (phase === 'between') {
    while (!isOldestFirst(world.originMs + 2000)) world.originMs += 60_000;
    rival.start();
    await advanceTo(500);
  }
  own.start();
  if (phase !== 'start') await advanceTo(3500);
  else if (needsLease) while (world.cluster.paths('/job').length === 0) await world.clock.round();
  begin(scene);
  await advanceTo(world.clock.now() + faultMs);
  end?.(scene);
  rival.stop.abort();
  await advanceTo(70_000);

  const result = own.result.of();
  const state = result === 'pending' ? 'runs' : (result?.code ?? result?.message ?? 'resolves');
  const isWorking = world.clock.now() - own.wroteAtMs <= 1000;
  const words = warnings.map(
    (text) => Object.keys(warningWords).find((word) => warningWords[word].test(text)) ?? text,
  );
  return [state, `${own.calls}/${own.finished + Number(isWorking)}`, ...new Set(words)].join(' ');
}

describe.each(table)('%s (%s)', (fault, phase, ...cells) => {
  it.each(Object.keys(calls).map((name, i) => [name, cells[i]]))('%s: %s', async (name, cell) => {
    expect(await observe(name, faults[fault], phase)).toBe(cell);
  });
});

it('has a row for each fault in each phase', () => {
  expect(table.map(([fault, phase]) => [fault, phase])).toEqual(
    Object.keys(faults).flatMap((fault) => ['start', 'during', 'between'].map((at) => [fault, at])),
  );
});
