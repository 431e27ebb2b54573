import { expect, it } from 'vitest';
import { recover, step, toStoredPhase } from '../../../src/agent/run-state/index.ts';
import { limits } from '../../../src/base/index.ts';

const config = {
  name: 'shop',
  needsLock: true,
  leaseMs: 15_000,
  isRegistered: false,
  data: 'fenced',
  hasVariables: false,
  drainMs: 15_000,
  stopGraceMs: 10_000,
  stopMs: 90_000,
  unhealthyHandoverMs: 60_000,
  unsavedWaitMs: null,
};
const options = { stopMs: null, isForced: false };
const nothing = {
  boot: 'b',
  isSuccessor: false,
  stored: null,
  lease: null,
  program: 'none',
  order: 'run',
  stopOptions: options,
};

/** A supervisor whose lease is renewed while time passes, with another machine waiting. */
function supervise(found = {}, changes = {}, nowMs = 0) {
  let { actions, state } = recover({ ...config, ...changes }, { ...nothing, ...found }, nowMs);
  const send = (kind, fields = {}) => {
    const next = step(state, { kind, ...fields }, nowMs);
    [state, actions] = [next.state, [...actions, ...next.actions]];
    return state.phase.kind;
  };
  const pass = (ms, token = 1, cluster = 'c') => {
    nowMs += ms;
    const lease = {
      token,
      lengthMs: 15_000,
      endMs: nowMs + 15_000,
      isConfirmed: true,
      hasWaiters: true,
    };
    return send('lease', { lease: token === null ? null : lease, cluster });
  };
  const start = () => {
    send('prepared', { isLoaded: true });
    send('started');
    send('saved', { isConsistent: true });
  };
  const take = (kind) => actions.splice(0).filter((action) => action.kind === kind);
  send('terminated');
  return { send, pass, start, take, stored: () => toStoredPhase(state, 'b') };
}

function running() {
  const run = supervise();
  run.pass(0);
  run.start();
  return run;
}

it('counts neither standby nor a load as unhealthy', () => {
  const { pass, start } = supervise();
  expect(pass(120_000, null)).toBe('standby');
  expect([pass(0), pass(120_000)]).toEqual(['loading', 'loading']);
  start();
  expect([pass(59_000), pass(2000)]).toEqual(['running', 'stopping']);
});

it('starts in a new cluster only after a lease of the old one could have expired', () => {
  const { pass } = supervise();
  expect(pass(0, null)).toBe('standby');
  const phases = [0, 14_000, 2000].map((ms) => pass(ms, 1, 'new'));
  expect(phases).toEqual(['standby', 'standby', 'loading']);
});

it('keeps a program that has become healthy', () => {
  const { pass, send } = running();
  pass(59_000);
  send('health', { state: 'passing', reason: '' });
  expect(pass(120_000)).toBe('running');
});

it('continues to count the healthy time of an adopted program', () => {
  const first = running();
  first.pass(55_000);
  first.send('health', { state: 'passing', reason: '' });
  const lease = { token: 1, lengthMs: 15_000, endMs: 70_000, isConfirmed: false };
  const succeed = ({ stored }, nowMs) =>
    supervise({ isSuccessor: true, stored: stored(), lease, program: 'same' }, {}, nowMs);
  const { pass, send } = succeed(succeed(first, 60_000), 61_000);
  expect([pass(0), pass(5000)]).toEqual(['running', 'running']);
  send('health', { state: 'failing', reason: 'refused' });
  expect([pass(59_000), pass(2000)]).toEqual(['running', 'stopping']);
});

it('hands over only after the final save and its record', () => {
  const { pass, send, take } = running();
  pass(61_000);
  send('published', { isDone: true });
  take();
  expect(send('terminated')).toBe('saving');
  expect(take('save')).toMatchObject([{ isFinal: true }]);
  expect(send('saved', { isConsistent: true })).toBe('leaving');
  expect(take('releaseLock')).toEqual([]);
  send('published', { isDone: true });
  expect(take('releaseLock')).toHaveLength(1);
});

it('restarts an unhealthy program whose final save fails, and tries again only after a save', () => {
  const { pass, send, take } = running();
  pass(61_000);
  send('terminated');
  expect(send('saveFailed', { isHopeless: false })).toBe('loading');
  send('prepared', { isLoaded: false });
  send('started');
  expect(pass(120_000)).toBe('running');
  expect(take('releaseLock')).toEqual([]);
  expect(send('saved', { isConsistent: true })).toBe('stopping');
});

it.each([
  [null, 84_000],
  [300_000, 294_000],
])('retries the final save of a stop (--stop-time %s) for %i ms', (stopMs, retryMs) => {
  const { pass, send, take } = running();
  send('order', { order: 'stop', options: { ...options, stopMs } });
  send('terminated');
  send('saveFailed', { isHopeless: false });
  take();
  expect(pass(retryMs)).toBe('saving');
  expect(take('save')).toMatchObject([{ isFinal: true }]);
  expect(pass(2000)).toBe('leaving');
  expect(take('markEnd')).toEqual([{ kind: 'markEnd', end: 'unsaved' }]);
});

it('keeps an extended time when --stop is repeated without one', () => {
  const { pass, send } = running();
  send('order', { order: 'stop', options: { ...options, stopMs: 300_000 } });
  send('terminated');
  send('saveFailed', { isHopeless: false });
  send('order', { order: 'stop', options });
  expect(pass(200_000)).toBe('saving');
});

it('lets standbys start after one failed attempt of a forced stop', () => {
  const { send, take } = running();
  send('order', { order: 'stop', options: { ...options, isForced: true } });
  send('terminated');
  expect(send('saveFailed', { isHopeless: false })).toBe('leaving');
  expect(take('markEnd')).toEqual([{ kind: 'markEnd', end: 'open' }]);
});

it('marks the data as unsaved only once saves have failed for too long', () => {
  const { pass, send, take } = running();
  send('health', { state: 'passing', reason: '' });
  const fail = (ms) => {
    pass(ms);
    send('saveFailed', { isHopeless: false });
    return take('markEnd').length;
  };
  expect([fail(limits.keptEveryMs), fail(limits.keptRollbackMsMax)]).toEqual([0, 1]);
});

it.each([
  ['b', 1],
  ['another', 0],
])('a successor on boot %s makes %i final saves for its predecessor', (boot, count) => {
  const first = running();
  first.send('order', { order: 'stop', options });
  const successor = supervise({ boot, isSuccessor: true, stored: first.stored(), order: 'stop' });
  expect(successor.take('save')).toHaveLength(count);
  expect(successor.stored().owesSave).toBe(true);
});

it('hands over a load only between repeated failures', () => {
  const { pass, send } = supervise();
  pass(0);
  send('prepareFailed');
  expect(pass(120_000)).toBe('loading');
  expect(send('prepareFailed')).toBe('standby');
});

it('cancels a save command when the lock is lost, and makes no final one', () => {
  const { pass, send, start, take } = supervise({}, { data: 'unfenced' });
  pass(0);
  start();
  send('health', { state: 'passing', reason: '' });
  pass(limits.keptEveryMs);
  take();
  pass(0, null);
  expect(take('cancel')).toContainEqual({ kind: 'cancel', lane: 'save' });
  send('terminated');
  pass(60_000, null);
  expect(take('save')).toEqual([]);
});

it('lets standbys start after a final save that hangs, if the data has not changed', () => {
  const { pass, send, take } = running();
  send('order', { order: 'stop', options });
  send('terminated');
  send('unchanged');
  expect(pass(90_000)).toBe('leaving');
  expect(take('markEnd')).toEqual([]);
});

it.each([
  [null, ['ask', 'ask', 'ask']],
  [300_000, ['ask', 'ask', 'start']],
])('waits for unsaved changes with --unsaved-wait %s', (unsavedWaitMs, expected) => {
  const { pass, send, take } = supervise({}, { unsavedWaitMs });
  const last = { id: 'x', number: 1, version: 1, lineage: 'c', saves: {}, end: 'unsaved' };
  const cluster = { lineage: 'c', note: 'note', last, waiters: [] };
  const facts = { cluster, known: null, copies: [null], answers: {}, connectedMs: 0, wallMs: 0 };
  const planAfter = (ms) => {
    pass(ms);
    send('inspected', { facts });
    return take('prepare')[0].plan.kind;
  };
  expect([planAfter(600_000), planAfter(299_000), planAfter(1000)]).toEqual(expected);
});

it('logs only the first of its turns with the lock', () => {
  const { pass, send, take } = supervise();
  const countLines = (token) => {
    pass(0, token);
    send('prepareFailed');
    pass(40_000, token);
    send('prepareFailed');
    pass(2000, null);
    return take('log').length;
  };
  expect([countLines(1), countLines(2), countLines(3)]).toEqual([1, 0, 0]);
});

it('gives up the lock while its options differ, and compares them again', () => {
  const { pass, send, take } = supervise({}, { data: 'none' });
  expect(pass(0)).toBe('loading');
  expect(send('compared', { refusal: 'it lacks --keep' })).toBe('standby');
  expect(take('releaseLock')).toHaveLength(1);
  pass(limits.runOptionsCheckMs, null);
  expect(take('observeRecord')).toHaveLength(1);
  send('compared', { refusal: null });
  expect([pass(0, 2), send('prepared', { isLoaded: false })]).toEqual(['loading', 'starting']);
});

it("waits for another machine's longer lease after the cluster is replaced, also as a successor", () => {
  const first = supervise();
  first.send('lease', { lease: null, cluster: 'old', longestLeaseMs: 60_000 });
  const run = supervise({ isSuccessor: true, stored: first.stored() });
  expect([run.pass(0), run.pass(59_000), run.pass(1000)]).toEqual([
    'standby',
    'standby',
    'loading',
  ]);
});

it.each([
  ['--drain', {}, null, 15_000],
  ['the announcement, with --drain 0', { drainMs: 0 }, null, 1000],
  ['its share of a shorter --stop-time', {}, 20_000, 5000],
])('waits for requests at most for %s', (_, changes, stopMs, ms) => {
  const { pass, send, start } = supervise({}, { isRegistered: true, ...changes });
  pass(0);
  start();
  send('order', { order: 'stop', options: { ...options, stopMs } });
  expect([pass(ms - 1), pass(1)]).toEqual(['draining', 'stopping']);
});
