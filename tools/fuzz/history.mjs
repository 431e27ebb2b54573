// A short, valid Raft log whose commands create every kind of state, and the trees that result from
// applying it.

import { checkTree } from '../../sim/checkers/tree/invariants.ts';
import { ensureEqual } from './check.mjs';
import { load } from './load.mjs';
import { concat, encodeText } from './mutate.mjs';

const { soleMembership } = await load('base/index');
const { toChange } = await load('protocol/change');
const { encodeEnvelope } = await load('protocol/index');
const tree = await load('core/tree/index');

export const nodeId = 'NODEAAAAAAAAAAAA';
export const lineage = { clusterId: 'CLUSTERAAAAAAAAA', epoch: 1, epochId: '' };
export const membership = soleMembership(nodeId, '10.0.0.1:8046');

const ignore = () => {};
export const silentLogger = {
  error: ignore,
  info: ignore,
  debug: ignore,
  child: () => silentLogger,
};

const set = (path, text, more) => ({
  kind: 'set',
  path,
  body: encodeText(text),
  guard: -1,
  ...more,
});
/** A lease's id is the index of the entry that granted it. */
export const [leaseId, sessionId] = [3, 4];

const etcdPut = (key, text, lease = 0n) => ({
  ...{ kind: 'put', key, value: encodeText(text), lease },
  ...{ prevKv: false, ignoreValue: false, ignoreLease: false },
});
const etcdTxn = (...success) => ({ kind: 'txn', compares: [], success, failure: [] });
const importedKey = { key: '/old', value: encodeText('1'), lease: 0n };
/** The index of the entry with `importBegin`. */
const importId = 16;

const etcdCommands = [
  { kind: 'enable', historyBytesMax: 10_000 },
  { kind: 'importBegin' },
  {
    kind: 'importKeys',
    importId,
    keys: [{ ...importedKey, createRevision: 2, modRevision: 5, version: 3 }],
  },
  { kind: 'importFinish', importId, revision: 9 },
  { kind: 'grant', id: -7n, ttlSeconds: 60 },
  etcdTxn(etcdPut('/old', '2'), etcdPut('\xff', '3', -7n)),
  {
    ...etcdTxn(etcdTxn({ kind: 'deleteRange', key: '/', rangeEnd: '0', prevKv: true })),
    compares: [{ kind: 'version', key: '/', rangeEnd: '0', relation: 'greater', operand: 1 }],
  },
  { kind: 'compact', revision: 1_000_000_010 },
].map((action) => [{ kind: 'etcd', action }]);

const deleteTreeCommands = [
  [set('/old/1', '')],
  [set('/old/2', '')],
  [{ kind: 'deleteTree', path: '/old', from: '/old/0', upTo: 1000, limit: 1, isCheck: false }, 15],
];

const purpose = {
  client: 'command',
  action: 'undo',
  undoes: '1-2',
  message: 'é',
  isListImport: false,
};
const labels = [7, '1:0000000a', { tag: '1:0000000b', purpose }];

/** Commands in the order of the log, after the first membership, with their sequence number in the session. */
const commandsOf = (behaviourVersion) => [
  [
    {
      kind: 'found',
      lineage,
      name: 'test',
      behaviourVersion,
      limits: tree.defaultTreeLimits,
      files: [set('/ctl/cal/0', nodeId), set(`/ctl/node/${nodeId}/addr`, '10.0.0.1:8046')],
    },
  ],
  [{ kind: 'grant', lengthMs: 60_000, window: 0 }],
  [{ kind: 'grant', lengthMs: 60_000, window: 16 }],
  [set('/a', '7'), 1],
  [set('/svc/web', '10.0.0.9:80', { lease: leaseId })],
  [set('/svc/db/one', 'x'.repeat(200))],
  [{ kind: 'count', path: '/n', delta: -5, guard: -1 }, 2],
  [{ kind: 'create', prefix: '/locks/l/', body: encodeText('me'), lease: sessionId }, 3],
  [set('/a/b', 'refused'), 4],
  [
    {
      kind: 'transaction',
      compares: [{ kind: 'exists', exists: true, path: '/a' }],
      ifTrue: [
        { kind: 'get', path: '/a' },
        { kind: 'get', path: '/none' },
        { kind: 'count', path: '/n', delta: 1, guard: -1 },
        set('/b', ''),
      ],
      ifFalse: [],
    },
    5,
  ],
  [
    {
      kind: 'takeKeys',
      space: 'ids',
      form: null,
      count: 2,
      random: 5,
      start: null,
      skip: null,
      begin: null,
    },
    6,
  ],
  [{ kind: 'grant', lengthMs: 5000, window: 0 }, 7],
  [{ kind: 'delete', path: '/b', guard: -1 }],
  ...(behaviourVersion >= tree.etcdVersion ? etcdCommands : []),
  ...(behaviourVersion >= tree.deleteTreeVersion ? deleteTreeCommands : []),
  ...(behaviourVersion >= tree.expiringCountVersion
    ? [[{ kind: 'count', path: '/hits', delta: 1, guard: -1, lengthMs: 60_000 }]]
    : []),
  ...(behaviourVersion >= tree.expiringFilesVersion
    ? [
        [{ ...set('/seen', ''), ttlMs: 1000 }],
        [{ kind: 'count', path: '/rate', delta: 1, guard: -1, ttlMs: 60_000, isWindow: true }, 8],
        [{ kind: 'expireFiles', wallSeconds: 1_800_000_000, paths: ['/seen', '/rate'] }],
      ]
    : []),
  [set('/a', '8')],
];

export function entriesOf(behaviourVersion = tree.newestVersion) {
  const hasAuthors = behaviourVersion >= tree.authorsVersion;
  const commands = commandsOf(behaviourVersion).map(([command, seq = 0], n) => {
    const by = hasAuthors && n > 0 ? tree.internAuthor(tree.operatorName, '10.0.0.7') : null;
    const bytes = encodeEnvelope({
      origin: { node: nodeId, boot: 1, n },
      session: seq > 0 ? sessionId : 0,
      seq,
      ackedBelow: seq > 0 ? 1 : 0,
      by,
      wallSeconds: by === null ? 0 : 1_700_000_000,
      changeTag:
        by === null || behaviourVersion < tree.changeTagsVersion
          ? undefined
          : labels[n % (behaviourVersion < tree.changePurposesVersion ? 2 : labels.length)],
      command,
    });
    return { kind: 'command', bytes: concat([bytes]) };
  });
  return [{ kind: 'membership', membership }, ...commands].map((payload, at) => ({
    index: at + 1,
    term: 1,
    time: at * 10,
    ...payload,
  }));
}

export const applyAll = (entries, state = tree.emptyTree()) =>
  entries.reduce((before, entry) => tree.apply(before, toChange(entry)).state, state);

export const metaOf = ({ appliedIndex, appliedTerm, clusterTime }) => ({
  index: appliedIndex,
  term: appliedTerm,
  time: clusterTime,
  membership,
  membershipAt: { index: 1, term: 1 },
});

export const snapshotOf = (state) => concat([...tree.encodeSnapshot(state)]);

export function decodeSnapshot(chunks) {
  const decoder = tree.createSnapshotDecoder();
  for (const chunk of chunks) decoder.push(chunk);
  return decoder.finish();
}

/** Checks the invariants of a tree, and that a node could restart from its snapshot. */
export function checkState(state) {
  checkTree(state);
  const restored = decodeSnapshot([snapshotOf(state)]);
  ensureEqual(
    tree.formatStateDigest(restored),
    tree.formatStateDigest(state),
    'decoding a snapshot must restore the state',
  );
}
