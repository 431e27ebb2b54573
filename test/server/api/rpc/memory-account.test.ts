import { expect, test } from 'vitest';
import { createPrng, limits } from '../../../../src/base/index.ts';
import { Reservation } from '../../../../src/server/api/rpc/index.ts';
import { createServer } from './support/piped-clients.ts';

const kib = 1024;
const mib = 1024 * kib;
const stages = ['input', 'requests', 'results', 'responses'];

function setUp() {
  const { server, ...rest } = createServer(Object.fromEntries(stages.map((stage) => [stage, mib])));
  const account = server.memory;
  const open = (address = '', progress = {}) => {
    const memory = account.open({
      address,
      getReadProgress: () => null,
      getSendProgress: () => null,
      onStalled: () => memory.close(),
      ...progress,
    });
    return memory;
  };
  const fill = () => {
    const share = open().requests;
    share.charge(mib);
    return share;
  };
  return { ...rest, account, open, fill };
}

test('a full pool serves light connections at once, and the others when memory is released', () => {
  const { clock, fill, open } = setUp();
  const [full, heavy, granted] = [fill(), open().requests, []];
  expect(open().requests.tryReserve(limits.lightClientBytes)).toBe(true);
  expect(heavy.tryReserve(limits.lightClientBytes + 1)).toBe(false);
  heavy.wait(5 * mib, () => granted.push('larger than the pool'));
  clock.runAll();
  full.release(mib);
  expect(granted).toEqual([]);
  expect(open().requests.tryReserve(100 * kib)).toBe(false);
  clock.runAll();
  expect(granted).toEqual(['larger than the pool']);
});

test('waiting connections get equal bytes, whatever the size and number of their waits', () => {
  const { clock, open } = setUp();
  const totals = [0, 0, 0];
  for (const [i, [bytes, waitCount]] of [
    [10 * kib, 1],
    [10 * kib, 50],
    [300 * kib, 1],
  ].entries()) {
    const share = open().requests;
    const wait = () =>
      share.wait(bytes, () => {
        totals[i] += bytes;
        share.release(bytes);
        wait();
      });
    for (let n = 0; n < waitCount; n++) wait();
  }
  for (let turn = 0; turn < 5; turn++) clock.turn();
  expect(Math.min(...totals) / Math.max(...totals)).toBeGreaterThan(0.9);
});

test('a steady arrival of small waits on new connections does not starve a large one', () => {
  const { clock, open } = setUp();
  let [smallCount, isGranted] = [0, false];
  open().requests.wait(mib, () => {
    isGranted = true;
  });
  const arrive = () => {
    const memory = open();
    memory.requests.wait(64 * kib, () => {
      memory.close();
      if (!isGranted && ++smallCount < 1000) arrive();
    });
  };
  arrive();
  clock.runAll();
  expect(smallCount).toBeLessThanOrEqual(32);
});

test('a cancelled wait is never granted, and does not delay the next one', () => {
  const { clock, fill, open } = setUp();
  const [full, first, second, granted] = [fill(), open().requests, open().requests, []];
  const cancelled = first.wait(100 * mib, () => granted.push('cancelled'));
  first.wait(kib, () => granted.push('first'));
  second.wait(2 * kib, () => granted.push('second'));
  cancelled.cancel();
  full.close();
  clock.runAll();
  expect(granted).toEqual(['first', 'second']);
});

test('N3: a connection cannot release more than it holds', () => {
  expect(() => setUp().open().input.release(1)).toThrow('N3');
});

test('only stalled clients are disconnected, and only once their memory is needed', async () => {
  const { clock, logged, open } = setUp();
  const frozen = { getReadProgress: () => 1 };
  open('frozen', frozen).responses.charge(100 * kib);
  open('frozen, but small', frozen).responses.charge(100);
  open('half-sent', { getSendProgress: () => 1 }).input.charge(100 * kib);
  await clock.advance(60_000);
  const slow = open('slow', { getReadProgress: () => Math.floor(clock.now() / 2000) });
  slow.responses.charge(mib);
  await clock.stall(60_000);
  expect(logged).toEqual([]);
  await clock.advance(2 * limits.stallMs);
  expect(logged).toMatchObject([{ from: 'frozen', heldBytes: 100 * kib }]);
  slow.input.charge(mib);
  await clock.advance(2 * limits.stallMs);
  expect(logged.map(({ from }) => from)).toEqual(['frozen', 'half-sent']);
});

test('many small stalled clients cannot keep a pool full', async () => {
  const { clock, open } = setUp();
  for (let i = 0; i < 300; i++)
    open('', { getReadProgress: () => 1 }).responses.tryReserve(limits.guaranteedClientBytes);
  const reservation = new Reservation(open().responses);
  reservation.wait(mib, () => {});
  await clock.advance(2 * limits.stallMs);
  expect(reservation.bytes).toBe(mib);
});

test('random requests all finish within the bounds, beside clients that freeze, cancel or close', () => {
  const [clientCount, bytesMax] = [8, 2 * mib];
  const boundBytes = 1.25 * mib + bytesMax + clientCount * limits.guaranteedClientBytes;
  for (let run = 0; run < 30; run++) {
    const seed = 1000 * Number(process.env.RANDOM_SEED ?? 1) + run;
    const { below } = createPrng(seed);
    const { account, clock, logged, open } = setUp();
    const unfinished = new Set();
    let peakBytes = 0;
    const advance = (task) => {
      const { held, kind, memory } = task;
      const stage = stages[held.length];
      if (stage === undefined) return kind === 'frozen' || finish(task);
      const reservation = new Reservation(memory[stage]);
      held.push(reservation);
      const onGranted = () => {
        peakBytes = Math.max(peakBytes, account.pools[stage].usedBytes);
        task.timer = clock.after(below(100), () => advance(task));
      };
      const bytes = 1 + below(bytesMax >> below(12));
      if (reservation.tryGrowTo(bytes)) onGranted();
      else reservation.wait(bytes, onGranted);
    };
    const finish = (task) => {
      task.timer?.cancel();
      for (const reservation of task.held) reservation.release();
      unfinished.delete(task);
    };
    const faulty = Array.from({ length: clientCount }).flatMap(() => {
      const kind = ['good', 'good', 'frozen', 'closing'][below(4)];
      const getReadProgress = () => (kind === 'frozen' && memory.responses.usedBytes ? 1 : null);
      const memory = open(kind, { getReadProgress });
      if (kind === 'closing') clock.after(below(1000), () => memory.close());
      for (let i = 0; i < 10; i++) {
        const task = {
          kind,
          memory,
          held: [],
          timer: clock.after(below(500), () => advance(task)),
        };
        if (kind === 'good') unfinished.add(task);
        if (below(5) === 0) clock.after(below(1000), () => finish(task));
      }
      return kind === 'good' ? [] : [memory];
    });
    while (unfinished.size > 0 && clock.now() < 120_000) {
      clock.pass(20);
      clock.runAll();
    }
    for (const memory of faulty) memory.close();
    const wronglyDropped = logged.filter(({ from }) => from !== 'frozen');
    expect([unfinished.size, account.usedBytes, wronglyDropped], `seed ${seed}`).toEqual([
      0,
      0,
      [],
    ]);
    expect(peakBytes, `seed ${seed}`).toBeLessThanOrEqual(boundBytes);
  }
});
