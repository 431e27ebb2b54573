// Event loop stall scenarios: writes at the limits on path depth, value size and operation count.
import { inParallel, range, transaction } from './probe.mjs';

const depth = '/a'.repeat(2000);
const mib = 1 << 20;

export const writeScenarios = [
  {
    name: 'deep',
    figures: ['deep16PutsMs', 'deep128PutsMs', 'deepUndoneMs', 'deep128DeletesMs'],
    run: async (probe) => {
      const raw = await probe.connectRaw();
      const paths = (name, count) => range(count, (i) => `/${name}${i}${depth}`);
      await probe.stall('deep16PutsMs', () => raw.run([transaction('set', paths('d', 16))]));
      await probe.stall('deep128PutsMs', () => raw.run([transaction('set', paths('e', 128))]));
      await probe.stall('deepUndoneMs', async () => {
        await raw.ask([transaction('set', [...paths('f', 127), '/d0'])]);
        await raw.run([{ kind: 'set', path: `/g${depth}` }]);
      });
      await probe.stall('deep128DeletesMs', () =>
        raw.run([transaction('delete', paths('e', 128))]),
      );
    },
  },
  {
    name: 'comb',
    figures: ['combPutsMs', 'combDeletesMs'],
    // Paths that share a long prefix and branch off at every level.
    run: async (probe) => {
      const raw = await probe.connectRaw();
      const paths = (n) => range(128, (i) => `${'/a'.repeat(1000 + 8 * i + n)}/b/c/d`);
      const all = (kind) => range(8, (n) => transaction(kind, paths(n)));
      await probe.stall('combPutsMs', () => raw.run(all('set'), 1));
      await probe.stall('combDeletesMs', () => raw.run(all('delete'), 1));
    },
  },
  {
    name: 'subtree',
    files: 100_000,
    figures: ['treeCheckMs', 'treeWatchedMs', 'treeDeepMs', 'treeCombMs'],
    run: async (probe) => {
      const { client } = probe;
      await client.admin.finishUpgrade();
      const raw = await probe.connectRaw();
      const revision = await client.set('/zz', '');
      await probe.stall('treeCheckMs', () =>
        client.deleteTree('/', { unchangedSince: revision - 1 }).catch((error) => {
          if (error.code !== 'ERR_REV_MISMATCH') throw error;
        }),
      );
      const watch = { kind: 'watch', glob: '/**', from: revision, credits: 1_000_000 };
      await raw.run(range(10, () => watch));
      await probe.stall('treeWatchedMs', () => client.deleteTree('/', { unchangedSince: -1 }));
      raw.close();
      const writer = await probe.connectRaw();
      const deleteAll = async (figure, pathOf) => {
        const paths = (n) => range(128, (i) => `/t${pathOf(n, i)}`);
        await writer.run(
          range(8, (n) => transaction('set', paths(n))),
          1,
        );
        await probe.stall(figure, () => client.deleteTree('/t'));
      };
      await deleteAll('treeDeepMs', (n, i) => `/${n}-${i}${depth}`);
      await deleteAll('treeCombMs', (n, i) => `${'/a'.repeat(1000 + 8 * i + n)}/b/c/d`);
    },
  },
  {
    name: 'batches',
    figures: ['batch4096PutsMs', 'batch4096GetsMs', 'batchTransactionsMs', 'batchKeysMs'],
    run: async (probe) => {
      const raw = await probe.connectRaw();
      const body = new Uint8Array(256);
      const puts = range(4096, (i) => ({ kind: 'set', path: `/b/${i}`, body }));
      await probe.stall('batch4096PutsMs', () => raw.run(puts));
      const gets = range(4096, (i) => ({ kind: 'get', path: `/b/${i}`, rev: null }));
      await probe.stall('batch4096GetsMs', () => raw.run(gets));
      const paths = (n) => range(128, (i) => `/t/${n}/${i}`);
      const transactions = range(2000, (n) => transaction('set', paths(n)));
      await probe.stall('batchTransactionsMs', () => raw.run(transactions));
      const set = {
        kind: 'keys',
        count: 1_000_000,
        form: null,
        start: null,
        skip: null,
        begin: null,
      };
      const keys = range(4096, (i) => ({ ...set, space: `space-${i}` }));
      await probe.stall('batchKeysMs', () => raw.run(keys));
    },
  },
  {
    name: 'values',
    figures: ['mibPutsMs', 'mibGetsMs', 'mibComparesMs', 'mibCountsMs', 'mibTransactionGetsMs'],
    run: async (probe) => {
      const raw = await probe.connectRaw();
      const body = new Uint8Array(mib - 100).fill(0x31);
      const puts = range(40, (i) => ({ kind: 'set', path: `/v/${i}`, body }));
      await probe.stall('mibPutsMs', () => raw.run(puts, 7));
      await probe.stall('mibGetsMs', () =>
        inParallel(400, 400, (i) => probe.client.get(`/v/${i % 40}`)),
      );
      const compares = [{ kind: 'value', path: '/v/0', relation: 'equal', body }];
      const compared = range(21, () => ({ kind: 'transact', compares, ifTrue: [] }));
      await probe.stall('mibComparesMs', () => raw.run(compared, 7));
      const counts = range(1000, () => ({ kind: 'count', path: '/v/0', delta: 1 }));
      await probe.stall('mibCountsMs', () => raw.ask(counts));
      const ifTrue = [{ kind: 'get', path: '/v/0' }];
      await probe.stall('mibTransactionGetsMs', () =>
        inParallel(100, 7, () => probe.client.transact({ ifTrue })),
      );
    },
  },
];
