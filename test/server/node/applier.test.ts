import { expect, test } from 'vitest';
import {
  bootNumber,
  emptyMembership,
  type LogIndex,
  logIndex,
  must,
  noIndex,
  noSession,
  noTerm,
  noTime,
  type Revision,
  revision,
  term,
  utf8,
} from '../../../src/base/index.ts';
import { compileGlob, path } from '../../../src/core/paths/index.ts';
import type { Entry } from '../../../src/core/raft/index.ts';
import { defaultTreeLimits, emptyTree, noAuthorship } from '../../../src/core/tree/index.ts';
import { encodeEnvelope } from '../../../src/protocol/index.ts';
import { Applier } from '../../../src/server/node/applier.ts';
import { idOf } from '../../support/cluster.ts';
import { componentsWith } from './support.ts';

const origin = { index: noIndex, term: noTerm };
const kept = 100;

function entry(index: number): Entry {
  const command = { kind: 'set', path: path('/a'), body: utf8(`${index}`), guard: -1 } as const;
  const by = { node: idOf('A'), boot: bootNumber(1), n: index };
  const session = { session: noSession, seq: 0, ackedBelow: 0, ...noAuthorship };
  const bytes = encodeEnvelope({ origin: by, ...session, command });
  return { index: logIndex(index), term: term(1), time: noTime, kind: 'command', bytes };
}

const entries = (from: number, to: number): Entry[] =>
  Array.from({ length: to - from + 1 }, (_, i) => entry(from + i));

function createApplier(commitIndex: LogIndex): Applier {
  const parts = componentsWith({
    options: { historyRevisions: kept, eventSeconds: 0 },
    raft: { commitIndex },
    clock: { now: () => 0 },
    fileExpiry: { onEvents: () => {} },
    writes: { onApplied: () => {} },
    digestExchange: { recordCheckpoint: () => {} },
    owner: { onTermApplied: () => {} },
    keyGuard: { load: () => {} },
  });
  const meta = { ...origin, time: noTime, membership: emptyMembership, membershipAt: origin };
  return new Applier(parts, { ...emptyTree(), limits: defaultTreeLimits }, meta);
}

test('evicts history while applying a backlog longer than the history, then retains the configured amount', () => {
  const applier = createApplier(logIndex(3000));
  applier.enqueue(entries(1, 2000));
  applier.applyQueued(() => false);
  // More entries are committed, so only the last group of applied entries is retained.
  expect(applier.state.revision).toBe(2000);
  expect(applier.oldestRevision).toBeGreaterThan(2000 - 64);
  applier.enqueue(entries(2001, 3000));
  applier.applyQueued(() => false);
  applier.evictExpiredHistory();
  expect(applier.oldestRevision).toBe(3000 - kept + 1);
  expect(applier.viewAt(applier.oldestRevision)).toMatchObject({
    revision: applier.oldestRevision,
  });
});

test('evicts nothing early for a backlog shorter than the history', () => {
  const applier = createApplier(logIndex(2000 + kept));
  applier.enqueue(entries(1, 2000 + kept));
  let slices = 0;
  const through: Revision = revision(2000);
  while (!applier.applyQueued(() => applier.state.revision >= through)) slices++;
  expect(slices).toBeGreaterThan(0);
  const from = applier.oldestRevision;
  expect(from).toBeLessThanOrEqual(through);
  expect(applier.viewAt(revision(from + kept))).toMatchObject({ revision: from + kept });
});

test('delivers the events of a backlog to a watch even though they are not retained', () => {
  const applier = createApplier(logIndex(3000));
  const received: number[] = [];
  applier.watchHub.watch(must(compileGlob('/**'), 'a glob'), revision(500), {
    onEvent: (event) => received.push(event.revision),
    onCompacted: () => received.push(-1),
  });
  applier.enqueue(entries(1, 3000));
  applier.applyQueued(() => false);
  expect(received.length).toBe(2501);
  expect(received[0]).toBe(500);
  expect(received.at(-1)).toBe(3000);
});
