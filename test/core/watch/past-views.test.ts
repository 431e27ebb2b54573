// Most revisions have no stored view, but must still read exactly as they were.

import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { decodeUtf8, utf8 } from '../../../src/base/index.ts';
import { path } from '../../../src/core/paths/index.ts';
import { CursorCache, leaseKey, type Operation, type View } from '../../../src/core/tree/index.ts';
import { History } from '../../../src/core/watch/index.ts';
import { collectUntil } from '../../support/heap.ts';
import { scale } from '../../support/scale.ts';
import { childAt } from '../../support/scan.ts';
import { Driver } from '../tree/driver.ts';

const generousOptions = {
  revisionsMax: 1000,
  bytesMax: 1e9,
  eventRetentionSweeps: 0,
  eventBytesMax: 1e9,
};

type ViewAction = {
  readonly kind: 'write' | 'delete' | 'refused' | 'nop' | 'grant' | 'both' | 'nothing' | 'look';
  readonly n: number;
};
const action: fc.Arbitrary<ViewAction> = fc.record({
  // Mostly overwrites, which produce runs of revisions derived from one view.
  kind: fc.constantFrom<ViewAction['kind']>(
    ...(['write', 'write', 'write', 'write', 'write', 'write', 'write'] as const),
    ...(['delete', 'refused', 'nop', 'grant', 'both', 'nothing', 'look'] as const),
  ),
  n: fc.nat({ max: 9 }),
});

const contents = ({ files, directories }: View) => ({
  files: [...files.entries()].map(
    ([at, { body, changed }]) => `${at} ${decodeUtf8(body)} ${changed}`,
  ),
  directories: [...directories.entries()],
});

function applyAction(driver: Driver, { kind, n }: ViewAction, body: string) {
  const at = path(`/f/${n}`);
  const set: Operation = { kind: 'set', path: at, body: utf8(body), guard: -1 };
  switch (kind) {
    case 'delete':
      return driver.delete(at);
    case 'refused':
      return driver.set(at, body, 0);
    case 'nop':
      return driver.command({ kind: 'nop' });
    case 'grant':
      return driver.command({ kind: 'grant', lengthMs: 5000, window: 0 });
    case 'both': {
      const ifTrue: Operation[] = [set, { kind: 'delete', path: path('/f/0'), guard: -1 }, set];
      return driver.command({ kind: 'transaction', compares: [], ifTrue, ifFalse: [] });
    }
    case 'nothing':
      return driver.take({ kind: 'nothing' });
    default:
      return driver.set(at, body);
  }
}

test('a past view matches the tree at its revision, regardless of later writes and reads', async () => {
  await fc.assert(
    fc.property(fc.array(action, { maxLength: 400, size: 'max' }), (actions) => {
      const [driver, history] = [new Driver(undefined, false), new History(generousOptions)];
      driver.found({ '/f/1': 'first' });
      history.resetTo(driver.state);
      const expected = new Map<number, ReturnType<typeof contents>>();
      // The first revision that the latest view serves. An entry that takes no revision modifies
      // that view.
      let from = driver.state.revision as number;
      const record = () => {
        for (let at = from; at <= driver.state.revision; at++)
          expected.set(at, contents(driver.state));
      };
      record();
      for (const [i, next] of actions.entries()) {
        const before = driver.state.revision;
        if (next.kind === 'look') {
          const at = Math.max(1, before - next.n * 20);
          expect(contents(history.viewAt(at) as View)).toEqual(expected.get(at));
          continue;
        }
        const { state, events } = applyAction(driver, next, `${i}`);
        history.push(state, events);
        if (events.length > 0) from = before + 1;
        record();
      }
      for (const [at, seen] of expected) expect(contents(history.viewAt(at) as View)).toEqual(seen);
    }),
    { numRuns: scale(60) },
  );
});

test('a past view has the current leases', () => {
  const [driver, history] = [new Driver(undefined, false), new History(generousOptions)];
  driver.found({ '/f/1': 'first' });
  history.resetTo(driver.state);
  const first = driver.state.revision;
  const written = driver.set('/f/1', 'second');
  history.push(written.state, written.events);
  const past = history.viewAt(first) as View;
  const { state, events, reply } = applyAction(driver, { kind: 'grant', n: 0 }, '');
  history.push(state, events);
  expect(past.leases.get(leaseKey(reply.lease))?.lengthMs).toBe(5000);
});

test('repeated reads of a revision return the same view, so cursors stay valid', () => {
  const [driver, history] = [new Driver(), new History({ ...generousOptions, revisionsMax: 200 })];
  history.resetTo(driver.state);
  const write = (at: string) => {
    const { state, events } = driver.set(at);
    history.push(state, events);
  };
  for (let i = 0; i < 100; i++) write(`/n/${i}`);
  for (let i = 0; i < 30; i++) write('/n/7');
  const cursors = new CursorCache(100_000);
  for (let offset = 0; offset < 100; offset++) {
    const view = history.viewAt(120) as View;
    expect(view).toBe(history.viewAt(120));
    expect(childAt(view, path('/n'), offset, cursors).kind).toBe('name');
    write('/n/7');
  }
  for (let i = 0; i < 200; i++) write('/n/8');
  history.sweep();
  expect(history.viewAt(120)).toBe('compacted');
});

test('the values that a large transaction deletes are released without a further write', async () => {
  const driver = new Driver(undefined, false);
  const history = new History({ ...generousOptions, bytesMax: 1000, eventBytesMax: 0 });
  const paths = Array.from({ length: 8 }, (_, i) => path(`/d/${i}`));
  const take = ({ state, events }) => history.push(state, events);
  // Use a separate function, so that the test's own stack frame does not reference an old state.
  const fillAndDelete = () => {
    driver.found({}, { valueBytesMax: 300_000 });
    history.resetTo(driver.state);
    for (const at of paths) take(driver.set(at, new Uint8Array(300_000)));
    const file = new WeakRef(driver.state.files.get(paths[0]));
    const ifTrue = paths.map((at) => ({ kind: 'delete', path: at, guard: -1 }));
    take(driver.command({ kind: 'transaction', compares: [], ifTrue, ifFalse: [] }));
    return file;
  };
  const first = fillAndDelete();
  expect(driver.state.files.has(paths[0])).toBe(false);
  await collectUntil(() => first.deref() === undefined);
  take(driver.set('/later'));
  expect(history.viewAt(driver.state.revision)).toBe(driver.state);
});
