// Violates each rule that no mutant in tools/sim/mutants violates, to show that its checker works.
import { expect, test } from 'vitest';
import { ClusterModel } from '../../sim/checkers/cluster-model.ts';
import { CommandChecker } from '../../sim/checkers/commands.ts';
import { createCounts } from '../../sim/checkers/counts.ts';
import { EventTable } from '../../sim/checkers/events.ts';
import { FeedChecker } from '../../sim/checkers/feed.ts';
import { LeaseChecker } from '../../sim/checkers/leases.ts';
import { MembershipChecker } from '../../sim/checkers/membership.ts';
import { ReferenceModel } from '../../sim/checkers/naive/model.ts';
import { NaiveTree } from '../../sim/checkers/naive/tree.ts';
import { NodeModel } from '../../sim/checkers/node-log.ts';
import { OutcomeChecker } from '../../sim/checkers/outcomes.ts';
import { ReadChecker } from '../../sim/checkers/reads.ts';
import { SeenEntries } from '../../sim/checkers/seen-entries.ts';
import { StartHistory } from '../../sim/checkers/start-history.ts';
import { StateChecker } from '../../sim/checkers/states.ts';
import { WriteChecker } from '../../sim/checkers/writes.ts';
import { ClientHistory } from '../../sim/history.ts';
import {
  bootNumber,
  clusterId,
  logIndex,
  noTime,
  revision,
  term,
  utf8,
} from '../../src/base/index.ts';
import { path } from '../../src/core/paths/index.ts';
import type { Entry } from '../../src/core/raft/index.ts';
import { emptyTree, noAuthorship } from '../../src/core/tree/index.ts';
import { envelopeOf } from '../support/envelope.ts';
import { expectViolation, id, members } from './checkers-support.ts';

const no = () => false;

test('bounds: detects a membership with too many voters', () => {
  const entries = new SeenEntries();
  const first = (voters: string): void => {
    const at = { index: logIndex(1), term: term(voters.length), time: noTime };
    const entry = { ...at, kind: 'membership', membership: members(voters) } as const;
    const { seenEntry } = entries.add(entry, entries.sentinel, 'A');
    const rules = {
      minVoters: 1,
      hasOperatorShrunkCluster: no,
      wasRolledBack: no,
      mayRemoveItself: no,
      hasStayedReachable: no,
    };
    const node = new NodeModel(id('A'), 1, entries.sentinel);
    new MembershipChecker(new ClusterModel(), createCounts(), rules).onAppended(node, seenEntry);
  };
  first('ABC');
  expectViolation('bounds', () => first('ABCDEFGHIJKLMNOP'));
});

test('lineage: detects the bootstrap of a second cluster', () => {
  const states = new StateChecker();
  const { sentinel } = new SeenEntries();
  const start = (node: string, cluster: string) =>
    states.onStarted(new NodeModel(id(node), 1, sentinel), {
      ...emptyTree(),
      lineage: { clusterId: clusterId(cluster.repeat(16)), epoch: 1, epochId: '' },
    });
  start('A', 'K');
  start('B', 'K');
  expectViolation('lineage', () => start('C', 'L'));
});

test('logMatching: detects different payloads or predecessors at the same index and term', () => {
  const entries = new SeenEntries();
  const entry = (index: number, termOf: number, text: string): Entry => ({
    index: logIndex(index),
    term: term(termOf),
    time: noTime,
    kind: 'command',
    bytes: utf8(text),
  });
  const { seenEntry } = entries.add(entry(1, 1, 'x'), entries.sentinel, 'A');
  entries.add(entry(1, 1, 'x'), entries.sentinel, 'B');
  expectViolation('logMatching', () => entries.add(entry(1, 1, 'y'), entries.sentinel, 'B'));
  const other = entries.add(entry(1, 2, 'z'), entries.sentinel, 'B').seenEntry;
  entries.add(entry(2, 2, 'w'), seenEntry, 'A');
  expectViolation('logMatching', () => entries.add(entry(2, 2, 'w'), other, 'B'));
});

test('feed: detects gaps, uncommitted entries and rejected positions', () => {
  const at = (index: number, termOf = 1): Entry => ({
    index: logIndex(index),
    term: term(termOf),
    time: noTime,
    kind: 'noop',
  });
  const entries = new SeenEntries();
  const first = entries.add(at(1), entries.sentinel, 'A').seenEntry;
  const second = entries.add(at(2), first, 'A').seenEntry;
  const copies = new FeedChecker(createCounts());
  copies.recordServed({ index: 0, term: 0 }, [at(1), at(2)]);
  copies.check([entries.sentinel, first, second]);
  expectViolation('feed', () => copies.recordServed({ index: 0, term: 0 }, [at(2)]));
  expectViolation('feed', () => copies.failOnRejectedPosition({ index: 1, term: 1 }));
  copies.recordServed(first, [at(2, 3)]);
  expectViolation('feed', () => copies.check([entries.sentinel, first, second]));
});

test('lock: detects overlapping holders and decreasing tokens', () => {
  /** Ann acquires the lock at 200, and her lease lasts until 1,100. */
  const twoHolds = (acquiredAtMs: number, fencingToken: number, releasedAtMs: number | null) => {
    const history = new ClientHistory();
    const getLastRenewal = () => ({ sentAtMs: 100, validForMs: 1000 });
    const holder = { workload: 'ann', lease: 5, lengthMs: 1000, getLastRenewal };
    const lock = { path: '/lock', holder };
    history.lockHolds.push(
      { ...lock, workload: 'ann', fencingToken: 10, acquiredAtMs: 200, releasedAtMs },
      { ...lock, workload: 'bob', fencingToken, acquiredAtMs, releasedAtMs: null },
    );
    new LeaseChecker(history, createCounts(), () => ({ fastestRate: 1, aheadMs: 0 })).check();
  };
  twoHolds(1100, 11, null);
  twoHolds(1000, 11, 990);
  expectViolation('lock', () => twoHolds(1000, 11, null));
  expectViolation('lock', () => twoHolds(1050, 9, 1000));
});

test('outcome: allows an unknown outcome in a session only if the session was lost or the client gave up', () => {
  const checkResponse = (code: 'ERR_OUTCOME_UNKNOWN' | 'ERR_SESSION_LOST', hasSession = true) => {
    const history = new ClientHistory();
    const request = { kind: 'set', path: '/a', body: 'one', guard: -1 } as const;
    history.recordResponse(history.recordRequest('ann', request), { kind: 'unknown', code });
    const tree = new NaiveTree();
    new OutcomeChecker({
      history,
      tree,
      counts: createCounts(),
      writeChecker: new WriteChecker({ history, tree, isWrittenExternally: no }),
      getEntryEndRevision: (at) => at,
      mayHaveSkippedQuorum: no,
      hasMonotonicRevisions: no,
      hasSession: () => hasSession,
    }).check();
  };
  checkResponse('ERR_SESSION_LOST');
  checkResponse('ERR_OUTCOME_UNKNOWN', false);
  expectViolation('outcome', () => checkResponse('ERR_OUTCOME_UNKNOWN'));
});

test('follower: detects a skipped revision in a sequence of waits', () => {
  const tree = new NaiveTree();
  for (const name of ['a', 'b']) tree.set(path(`/${name}`), utf8(name), 0);
  const reads = new ReadChecker({
    tree,
    getEntryEndRevision: (at) => at,
    mayHaveSkippedQuorum: () => false,
  });
  const history = new ClientHistory();
  history.highestAppliedRevision = 2;
  const checkResponse = (from: number) => {
    const operation = history.recordRequest('bob', { kind: 'wait', glob: '/**', from });
    const event = { kind: 'set', path: '/b', body: 'b', revision: 2 } as const;
    history.recordResponse(operation, { kind: 'event', event });
    return reads.linearize(operation, 0);
  };
  expect(checkResponse(2)).toBe(2);
  expectViolation('follower', () => checkResponse(1));
});

test('counter: detects a wrong sum', () => {
  const counted = (value: number) => {
    const counts = createCounts();
    const writeChecker = { recordExecuted: () => {} };
    const eventTable = new EventTable();
    const command = { kind: 'count', path: path('/n'), delta: 5, guard: -1 } as const;
    const event = {
      kind: 'set',
      path: path('/n'),
      body: utf8('5'),
      previous: null,
      ...noAuthorship,
    } as const;
    new CommandChecker({
      counts,
      eventTable,
      writeChecker,
      referenceModel: new ReferenceModel(),
      finalStatesByNode: new Map(),
    }).checkEntry({
      index: 1,
      term: 1,
      envelope: envelopeOf(command),
      reply: { kind: 'counted', value, revision: revision(1) },
      revisionBefore: 0,
      revisionAfter: 1,
      events: [{ ...event, revision: revision(1) }],
    });
  };
  counted(5);
  expectViolation('counter', () => counted(6));
});

test('oldCopy: does not expect a peer to detect an outdated data directory before the peer has persisted that the node restarted', () => {
  const findDetector = (...heardMs: number[]) => {
    let nowMs = 0;
    const starts = new StartHistory(
      () => nowMs,
      () => 0,
    );
    const [a, b] = [id('A'), id('B')];
    const createInstanceId = (boot: number, openedAtMs: number) => ({
      node: a,
      boot: bootNumber(boot),
      machineName: 'A',
      openedAtMs,
    });
    starts.onStarted(createInstanceId(1, 1));
    for (nowMs of heardMs) starts.onReceive(b, a);
    starts.recordCopy('A', a, 0);
    const onCopy = createInstanceId(1, 20);
    starts.onStarted(onCopy);
    starts.onPeerStartsReceived(onCopy, b);
    return starts.findPeerDetectingRollback(onCopy);
  };
  expect(findDetector(2)).toBe(null);
  expect(findDetector(2, 3)).toBe(id('B'));
});
