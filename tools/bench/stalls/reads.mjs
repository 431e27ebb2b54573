// Event loop stall scenarios: scans of large trees, expensive globs and permission checks.
import { range, transaction } from './probe.mjs';

const longName = 'a'.repeat(4000);
const expensiveGlobs = [`/${'*'.repeat(4000)}b*`, `/${'*a'.repeat(2000)}b*`];

async function drain(listing) {
  for await (const _ of listing);
}

export const readScenarios = [
  {
    name: 'walk',
    files: 1_000_000,
    figures: ['sparseWalkMs', 'walkAtOffsetMs'],
    run: async (probe) => {
      await probe.stall('sparseWalkMs', () => drain(probe.client.walk('/**/locks/*')));
      const raw = await probe.connectRaw();
      const page = { kind: 'walk', glob: '/bench/**', offset: 900_000, limit: 1000, rev: null };
      await probe.stall('walkAtOffsetMs', () => raw.ask([page]));
    },
  },
  {
    name: 'permissions',
    files: 200_000,
    env: { DOOZER_RWSECRET: 'bench-operator-secret' },
    figures: ['restrictedListMs', 'restrictedDeepPutsMs', 'restrictedRefusalMs'],
    run: async (probe) => {
      const reader = await probe.connectAs('reader', '-read', ['/**/public/**']);
      await probe.stall('restrictedListMs', () => drain(reader.list('/')).catch(() => {}));
      const patterns = range(64, (i) => `/**/team-${i}/**`);
      const writer = await probe.connectAs('writer', '-write', patterns);
      const paths = range(128, (i) => `/d${i}${'/a'.repeat(2000)}/team-63/x`);
      const set = (path) => ({ kind: 'set', path, body: new Uint8Array(0), rev: -1, lease: 0 });
      await probe.stall('restrictedDeepPutsMs', () => writer.transact({ ifTrue: paths.map(set) }));
      const ifTrue = [...paths.slice(1), `${paths[0]}/below`].map(set);
      await probe.stall('restrictedRefusalMs', () => writer.transact({ ifTrue }).catch(() => {}));
    },
  },
  {
    name: 'globs',
    figures: [
      'wildcardWalkMs',
      'wildcardWaitMs',
      'wildcardReplayMs',
      'batchWaitsMs',
      'batchWalksMs',
    ],
    run: async (probe) => {
      const raw = await probe.connectRaw();
      const paths = range(128, (i) => `/${longName}${i}`);
      const [{ revision }] = await raw.run([transaction('set', paths)]);
      await raw.run([{ kind: 'set', path: `/${longName}b` }]);
      const from = revision - 127;
      const each = (run) => () => Promise.all(expensiveGlobs.map(run));
      const { client } = probe;
      await probe.stall(
        'wildcardWalkMs',
        each((glob) => drain(client.walk(glob))),
      );
      await probe.stall(
        'wildcardWaitMs',
        each((glob) => client.wait(glob, from)),
      );
      await probe.stall(
        'wildcardReplayMs',
        each((glob) => client.watch(glob, { from }).next()),
      );
      const waits = range(1000, () => ({ kind: 'wait', glob: '/*a*b*', rev: from }));
      await probe.stall('batchWaitsMs', () => raw.run(waits));
      const walks = range(1000, (i) => ({
        kind: 'walk',
        glob: `/*x${i}*`,
        offset: 0,
        limit: 10,
        rev: null,
      }));
      await probe.stall('batchWalksMs', () => raw.ask(walks));
    },
  },
  {
    name: 'pages',
    figures: ['batchListsMs', 'batchPastGetsMs', 'batchPastListsMs'],
    run: async (probe) => {
      const raw = await probe.connectRaw();
      const puts = await raw.run(range(1900, (i) => ({ kind: 'set', path: `/p/${i}` })));
      const list = { kind: 'list', path: '/p', offset: 0, limit: 1000, rev: null };
      await probe.stall('batchListsMs', () => raw.ask(range(500, () => list)));
      const gets = puts.map(({ revision }) => ({ kind: 'get', path: '/p/0', rev: revision }));
      await probe.stall('batchPastGetsMs', () => raw.ask(gets));
      const lists = puts.map(({ revision }) => ({ ...list, limit: 1, rev: revision }));
      await probe.stall('batchPastListsMs', () => raw.ask(lists));
    },
  },
];
