// A real single-voter node and its server, in memory and on a manual clock.
import { ensureEqual } from './check.mjs';
import { applyAll, checkState, entriesOf, metaOf, nodeId, silentLogger } from './history.mjs';
import { load } from './load.mjs';

const { Node, defaultNodeOptions } = await load('server/node/index');
const { decodeEntry, encodeEntry } = await load('protocol/index');
const { Server } = await load('server/api/rpc/index');
const { createMemoryLog } = await load('server/wal/index');

const state = applyAll(entriesOf());
const ignore = () => {};

function manualClock() {
  let nowMs = 0;
  const timers = new Set();
  const queued = [];
  const settle = async () => {
    do {
      for (const callback of queued.splice(0)) callback();
      await new Promise(setImmediate);
    } while (queued.length > 0);
  };
  return {
    now: () => nowMs,
    soon: (callback) => void queued.push(callback),
    after(ms, callback) {
      const timer = { atMs: nowMs + ms, callback };
      timers.add(timer);
      return { cancel: () => void timers.delete(timer) };
    },
    async advance(ms) {
      await settle();
      nowMs += ms;
      for (const timer of [...timers]) {
        if (timer.atMs <= nowMs && timers.delete(timer)) timer.callback();
      }
      await settle();
    },
  };
}

function recordingWire() {
  const close = () => {
    wire.isClosed = true;
  };
  const wire = {
    address: '10.0.0.7',
    unsentBytes: 0,
    isSendBufferFull: false,
    isClosed: false,
    sent: [],
    isPaused: () => false,
    send: (bytes) => void wire.sent.push(bytes.slice()),
    pause: ignore,
    resume: ignore,
    close,
    destroy: close,
  };
  return wire;
}

/**
 * Checks that encoding preserves an entry's member addresses, because the leader applies the
 * original entry and followers apply the decoded one.
 */
function checkEntry(entry) {
  const { membership } = decodeEntry(encodeEntry(entry));
  ensureEqual(
    membership?.addresses,
    entry.membership?.addresses,
    'the leader and its followers must get the same member addresses',
  );
}

const noLinks = {
  start: ignore,
  setPeers: ignore,
  send: ignore,
  getProtocolVersion: () => null,
  unsentBytes: () => 0,
  stop: async () => {},
};

/**
 * Starts a node, passes `messages` to a connection of class `Connection`, and returns its wire. Throws if the node
 * fails, a request throws, or the node ends in a state from which it could not restart.
 */
export async function serve(Connection, messages) {
  const errors = [];
  const logger = silentLogger;
  const clock = manualClock();
  const random = { bytes: (count) => new Uint8Array(count), seed: () => 1 };
  const { recovered, snapshots, ...memory } = createMemoryLog();
  const log = { ...memory.log, save: async ({ entries }) => entries.forEach(checkEntry) };
  const node = new Node(
    { ...defaultNodeOptions, id: nodeId, clusterName: 'test', historyRevisions: 100 },
    {
      ...{
        clock,
        random,
        logger,
        log,
        snapshotStore: snapshots,
        recoveredState: state,
        links: noLinks,
      },
      recovered: {
        ...recovered,
        hardState: { term: 1, votedFor: nodeId },
        snapshot: metaOf(state),
      },
      events: {
        onFatalError: (error) => errors.push(error),
        onRemovalNotice: ignore,
        onLineageChange: ignore,
      },
    },
  );
  const nodeInfo = { address: () => '10.0.0.1:8046', version: 'fuzz' };
  const secrets = { rw: '', ro: '' };
  const server = new Server({
    node,
    clock,
    random,
    logger,
    nodeInfo,
    secrets,
    shouldRethrow: true,
  });
  node.start();
  while (!server.isReady()) await clock.advance(10);

  const wire = recordingWire();
  const connection = new Connection({ server, clock, logger }, wire);
  for (const bytes of messages) {
    if (wire.isClosed) break;
    connection.onData(bytes);
    await clock.advance(10);
  }
  await clock.advance(1000);
  connection.onClosed();
  const view = node.view();
  await Promise.all([node.stop(), clock.advance(10)]);
  if (errors.length > 0) throw errors[0];
  checkState(view);
  return wire;
}
