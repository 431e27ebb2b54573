// Event loop stall scenarios with ten thousand watches on one connection: their cost per write,
// event fan-out, and opening and closing them.
import { pause, poll } from '../../lib/rig.mjs';
import { range, transaction } from './probe.mjs';

const count = 10_000;

/** Opens the watches, and resolves once each has caught up on past events. */
function watchAll(raw, globOf, from) {
  return raw.run(
    range(count, (i) => ({ kind: 'watch', glob: globOf(i), from, credits: 1000 })),
    1000,
  );
}

const shapes = {
  addedByInnerNameUs: (i) => `/jobs/*/worker-${i}/*`,
  addedByLastNameUs: (i) => `/**/worker-${i}`,
  addedByPrefixUs: (i) => `/jobs/worker-${i}-*`,
  addedBySuffixUs: (i) => `/jobs/*-${i}`,
  addedByIdenticalUs: () => '/jobs/*/worker/*',
};

export const watchScenarios = [
  {
    name: 'patterns',
    figures: Object.keys(shapes),
    run: async (probe) => {
      const writer = await probe.connectRaw();
      // Write in batches, so that the fixed cost of an event loop iteration does not hide the cost
      // of the watches.
      const puts = range(100, (i) => ({ kind: 'set', path: `/jobs/job-x/other-${i}/state` }));
      const putUs = async () => (await probe.costUs(5, () => writer.run(puts))) / puts.length;
      for (let i = 0; i < 10; i++) await putUs();
      for (const [key, globOf] of Object.entries(shapes)) {
        const aloneUs = await putUs();
        const raw = await probe.connectRaw();
        const [{ revision }] = await writer.run([{ kind: 'nop' }]);
        await watchAll(raw, globOf, revision);
        probe.record(key, Math.max(0, (await putUs()) - aloneUs));
        raw.close();
        await pause(200);
      }
    },
  },
  {
    name: 'fan-out',
    figures: [
      'openWatchesMs',
      'fanOutMs',
      'fanOutTransactionMs',
      'fanOutLargeMs',
      'closeWatchesMs',
    ],
    run: async (probe) => {
      const [writer, raw] = [await probe.connectRaw(), await probe.connectRaw()];
      const [{ revision }] = await writer.run([{ kind: 'nop' }]);
      await probe.stall('openWatchesMs', () => watchAll(raw, () => '/hot/*', revision));
      const deliver = (request, events) => async () => {
        const expected = raw.events + events * count;
        await writer.run([request]);
        await poll('all events to arrive', () => raw.events >= expected);
      };
      await probe.stall('fanOutMs', deliver({ kind: 'set', path: '/hot/a' }, 1));
      const many = transaction(
        'set',
        range(128, (i) => `/hot/${i}`),
      );
      await probe.stall('fanOutTransactionMs', deliver(many, 128));
      const large = { kind: 'set', path: '/hot/a', body: new Uint8Array(32 << 10) };
      await probe.stall('fanOutLargeMs', deliver(large, 1));
      await probe.stall('closeWatchesMs', () => raw.close());
    },
  },
  {
    name: 'expensive-watches',
    figures: ['openExpensiveWatchesMs', 'expensiveWatchesPutMs', 'expensiveWatchesTransactionMs'],
    // These globs have no literal part that distinguishes them, and these paths are the worst case
    // for matching them.
    run: async (probe) => {
      const [writer, raw] = [await probe.connectRaw(), await probe.connectRaw()];
      const [{ revision }] = await writer.run([{ kind: 'nop' }]);
      const globOf = (i) => `/${'*a'.repeat(1800 + (i % 100))}${'?'.repeat(Math.floor(i / 100))}*`;
      await probe.stall('openExpensiveWatchesMs', () => watchAll(raw, globOf, revision));
      const paths = range(128, (i) => `/${'a'.repeat(4000)}${i}`);
      await probe.stall('expensiveWatchesPutMs', () =>
        writer.run([{ kind: 'set', path: paths[0] }]),
      );
      await probe.stall('expensiveWatchesTransactionMs', () =>
        writer.run([transaction('set', paths)]),
      );
    },
  },
];
