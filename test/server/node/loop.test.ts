import { expect, test } from 'vitest';
import { logIndex, term } from '../../../src/base/index.ts';
import type { Entry, Input, Output, PersistRequest } from '../../../src/core/raft/index.ts';
import { emptyTree } from '../../../src/core/tree/index.ts';
import { Loop } from '../../../src/server/node/loop.ts';
import { Reads } from '../../../src/server/node/reads/reads.ts';
import { idOf } from '../../support/cluster.ts';
import { FakeClock, settled } from '../../support/fake-clock.ts';
import { outputOf } from '../../support/output.ts';
import { entry, metaAt } from '../wal/support.ts';

const entriesOf = (count: number): Entry[] =>
  Array.from({ length: count }, (_, i) => entry(i + 1, 1));

const persist = (index: number, overrides: Partial<PersistRequest> = {}): PersistRequest => ({
  snapshot: null,
  hardState: null,
  truncateFrom: null,
  entries: [],
  lastPosition: { index: logIndex(index), term: term(1) },
  ...overrides,
});

/** Creates a core output with one message to send immediately and one to send after the save. */
const outputWith = (overrides: Partial<Output>): Output => {
  const to = (kind: string) => [{ to: idOf('B'), message: { kind } as never }];
  return outputOf({ sendNow: to('send'), sendAfterPersist: to('promise'), ...overrides });
};

/** A loop with a scripted core, tree and disk, and a journal of all calls. */
class LoopHarness {
  readonly clock = new FakeClock();
  readonly journal: string[] = [];
  /** The outputs that the next calls of `takeOutput` return. */
  readonly outputs: Output[] = [];
  readonly failures: unknown[] = [];
  readonly saves: { resolve: () => void; reject: (error: Error) => void }[] = [];
  readonly reads = new Reads();
  applies: ((isLate: () => boolean) => void) | null = null;
  backlog = 1;
  slices = 0;
  applied = { index: logIndex(0), term: term(1) };
  readonly loop: Loop;

  constructor() {
    const note = (what: string) => this.journal.push(what);
    const unsent: string[] = [];
    const harness = this;
    const parts = {
      clock: this.clock,
      liveness: { awakeMs: (nowMs: number) => nowMs },
      reads: this.reads,
      raft: {
        role: 'leader',
        step: (input: Input) => note(`step ${nameOf(input)}`),
        takeOutput: () => this.outputs.shift() ?? null,
      },
      log: {
        save: (batch: PersistRequest) => {
          note(`save ${batch.lastPosition.index}`);
          return new Promise<void>((resolve, reject) => this.saves.push({ resolve, reject }));
        },
      },
      outbox: {
        addRaftMessage: (_: unknown, { kind }: { kind: string }) => unsent.push(kind),
        flush: () => this.journal.push(...unsent.splice(0)),
      },
      applier: {
        state: emptyTree(),
        get applied() {
          return harness.applied;
        },
        get applicableEntryCount() {
          return harness.backlog;
        },
        applyQueued: (isLate: () => boolean) => {
          note('apply');
          this.applies?.(isLate);
          if (this.slices > 0) this.slices--;
          return this.slices === 0;
        },
        installSnapshot: () => {
          this.applied = { index: logIndex(10), term: term(1) };
          note('install');
        },
      },
      logReplay: {
        enqueue: (entries: readonly Entry[]) => {
          if (entries.length > 0) note(`push ${entries.length}`);
        },
        readAhead: () => {},
        cancel: () => note('cancel replay'),
      },
      writes: { submit: () => note('submit'), onSnapshotInstalled: () => note('jumped') },
      snapshotReceiver: {
        discardIfPassedToCore: () => note('begin'),
        takeRaftInput: () => null,
        takeForInstall: () => ({ state: emptyTree(), meta: metaAt(10, 1) }),
      },
      snapshotWriter: { isDue: false, onApplied: () => {} },
      revisionWaiters: { onRevisionReached: () => {} },
      feed: { recordCommitted: () => {}, notifyWaiters: () => {} },
      owner: { tickSingly: () => {}, onFatalError: (error: unknown) => this.failures.push(error) },
      expiryClock: { holdsReads: false, appendIfDue: () => {}, poll: () => {} },
      quarantine: { tryReplaceState: () => false, onStateReplaced: () => {} },
      membershipChanges: { takeInputs: () => [] },
      stateAge: { commitTracker: { onCommitted: () => {} } },
    };
    this.loop = new Loop(parts as never, { onTreeStateChanged: () => {} } as never);
  }

  read(n: number): void {
    this.loop.queueRaftInput({ kind: 'read', requestId: n });
  }

  /** Returns the journal entries since the previous call. */
  async seen(): Promise<string[]> {
    await this.clock.quiet();
    return this.journal.splice(0);
  }
}

const nameOf = (input: Input): string => {
  if (input.kind === 'read') return `read ${input.requestId}`;
  return input.kind === 'persisted' ? `persisted ${input.through.index}` : input.kind;
};

test('an iteration steps inputs, submits writes, ticks, sends, saves, applies, reports the save and acknowledges, in that order', async () => {
  const harness = new LoopHarness();
  harness.outputs.push(outputWith({ persist: persist(5) }));
  harness.loop.queueTicks(1);
  harness.read(1);
  harness.read(2);
  const before = ['begin', 'step read 1', 'step read 2', 'submit', 'step tick'];
  expect(await harness.seen()).toEqual([...before, 'send', 'save 5', 'apply']);
  harness.saves[0]?.resolve();
  expect(await harness.seen()).toEqual(['step persisted 5', 'promise', 'apply']);
});

test('N1: the core receives no input between the start of a save and the report that it is durable', async () => {
  const harness = new LoopHarness();
  harness.outputs.push(outputWith({ persist: persist(5) }));
  harness.read(1);
  await harness.seen();
  harness.read(2);
  harness.loop.queueTicks(1);
  harness.loop.wake();
  expect(await harness.seen()).toEqual([]);
  harness.saves[0]?.resolve();
  expect(await harness.seen()).toEqual([
    'step persisted 5',
    'promise',
    'apply',
    'begin',
    'step read 2',
    'submit',
    'step tick',
    'apply',
  ]);
});

test('output that the core produces when a save is reported as durable is handled in the same iteration', async () => {
  const harness = new LoopHarness();
  harness.outputs.push(outputWith({ persist: persist(5) }), outputWith({ persist: persist(6) }));
  harness.read(1);
  await harness.seen();
  harness.saves[0]?.resolve();
  const second = ['step persisted 5', 'promise', 'send', 'save 6', 'apply'];
  expect(await harness.seen()).toEqual(second);
  harness.saves[1]?.resolve();
  expect(await harness.seen()).toEqual(['step persisted 6', 'promise', 'apply']);
});

test('sends acknowledgements immediately if there is nothing to save', async () => {
  const harness = new LoopHarness();
  harness.outputs.push(outputWith({}));
  harness.read(1);
  expect(await harness.seen()).toEqual([
    'begin',
    'step read 1',
    'submit',
    'send',
    'apply',
    'promise',
    'apply',
  ]);
});

test('after a stall, many ticks collapse into one that follows the queued messages', async () => {
  const harness = new LoopHarness();
  for (let i = 0; i < 50; i++) harness.loop.queueTicks(1);
  harness.read(1);
  const seen = await harness.seen();
  expect(seen.filter((what) => what === 'step tick').length).toBe(1);
  expect(seen.indexOf('step tick')).toBeGreaterThan(seen.indexOf('step read 1'));
});

test('a wake-up during a save causes another iteration without a tick', async () => {
  const harness = new LoopHarness();
  harness.outputs.push(outputWith({ persist: persist(5) }));
  harness.read(1);
  await harness.seen();
  harness.loop.wake();
  harness.saves[0]?.resolve();
  expect(await harness.seen()).toContain('submit');
});

test('applies a backlog over several iterations, yielding in between', async () => {
  const harness = new LoopHarness();
  harness.slices = 4;
  harness.read(1);
  await harness.clock.round();
  expect(harness.journal.splice(0)).toEqual(['begin', 'step read 1', 'submit', 'apply']);
  harness.read(2);
  await harness.clock.round();
  expect(harness.journal.splice(0)).toEqual(['begin', 'step read 2', 'submit', 'apply']);
  expect((await harness.seen()).filter((what) => what === 'apply').length).toBe(2);
});

test('a slice of a backlog lasts as long as the other work since the previous one, within limits', async () => {
  const harness = new LoopHarness();
  let nowMs = 0;
  const slicesMs: number[] = [];
  harness.clock.now = () => nowMs;
  harness.backlog = 2000;
  harness.slices = 4;
  harness.applies = (isLate) => {
    const startMs = nowMs;
    while (!isLate()) nowMs++;
    slicesMs.push(nowMs - startMs);
  };
  harness.read(1);
  for (const pauseMs of [100, 1, 12, 100]) {
    nowMs += pauseMs;
    await harness.clock.round();
  }
  expect(slicesMs).toEqual([4, 4, 12, 20]);
});

test('a failed save is fatal: nothing is reported or acknowledged, and the loop stops', async () => {
  const harness = new LoopHarness();
  harness.outputs.push(outputWith({ persist: persist(5) }));
  harness.read(1);
  await harness.seen();
  const refused = new Error('the disk refused');
  harness.saves[0]?.reject(refused);
  harness.read(2);
  expect(await harness.seen()).toEqual([]);
  expect(harness.failures).toEqual([refused]);
  harness.loop.queueTicks(1);
  expect(await harness.seen()).toEqual([]);
});

test('reports a violated invariant once, even if the running save then fails', async () => {
  const harness = new LoopHarness();
  harness.outputs.push(outputWith({ persist: persist(5) }));
  const broken = new Error('an invariant is broken');
  harness.applies = () => {
    throw broken;
  };
  harness.read(1);
  expect(await harness.seen()).toEqual([
    'begin',
    'step read 1',
    'submit',
    'send',
    'save 5',
    'apply',
  ]);
  // An unhandled rejection here would terminate the process.
  harness.saves[0]?.reject(new Error('later'));
  await settled();
  expect(harness.failures).toEqual([broken]);
});

test('stop waits for the running iteration and starts no other', async () => {
  const harness = new LoopHarness();
  harness.outputs.push(outputWith({ persist: persist(5) }), outputWith({}));
  harness.read(1);
  await harness.seen();
  harness.read(2);
  let stopped = false;
  const stopping = harness.loop.stop().then(() => {
    stopped = true;
  });
  await settled();
  expect(stopped).toBe(false);
  harness.saves[0]?.resolve();
  expect((await harness.seen())[0]).toBe('step persisted 5');
  await stopping;
  harness.read(3);
  expect(await harness.seen()).toEqual([]);
  await harness.loop.stop();
});

test('applies entries that follow a snapshot only after the snapshot is installed', async () => {
  const harness = new LoopHarness();
  harness.reads.add({ onReady: () => harness.journal.push('read'), onFailed: () => {} }, 1000);
  const reads = [{ requestId: harness.reads.startBarrier(), index: logIndex(10) }];
  const batch = persist(11, { snapshot: metaAt(10, 1) });
  harness.outputs.push(outputWith({ persist: batch, committed: entriesOf(1), reads }));
  harness.loop.wake();
  expect(await harness.seen()).toEqual([
    'begin',
    'submit',
    'send',
    'cancel replay',
    'save 11',
    'apply',
  ]);
  harness.saves[0]?.resolve();
  const after = ['promise', 'jumped', 'install', 'push 1', 'read', 'apply'];
  expect(await harness.seen()).toEqual(['step persisted 11', ...after]);
});

test('sends a small batch after writing it but before the sync, and a large batch first', async () => {
  const appending = async (count: number): Promise<string[]> => {
    const harness = new LoopHarness();
    harness.outputs.push(outputWith({ persist: persist(count, { entries: entriesOf(count) }) }));
    harness.loop.wake();
    return (await harness.seen()).slice(2);
  };
  expect(await appending(64)).toEqual(['save 64', 'send', 'apply']);
  expect(await appending(200)).toEqual(['send', 'save 200', 'apply']);
});

test('applies a few committed entries before sending the commit index, but many entries after sending it', async () => {
  const committing = async (count: number): Promise<string[]> => {
    const harness = new LoopHarness();
    harness.outputs.push(outputWith({ committed: entriesOf(count) }));
    harness.loop.wake();
    return (await harness.seen()).filter((what) => what === 'apply' || what === 'send').slice(0, 2);
  };
  expect(await committing(1)).toEqual(['apply', 'send']);
  expect(await committing(64)).toEqual(['send', 'apply']);
});
