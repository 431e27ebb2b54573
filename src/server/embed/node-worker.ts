// The worker thread that runs embedded nodes. It exits only when the program terminates it.
import { readFileSync, writeSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { type MessagePort, parentPort } from 'node:worker_threads';
import { ClusterError, limits, must } from '../../base/index.ts';
import { allocateInitialMembers, type Daemon, startDaemon } from '../daemon/index.ts';
import { MemoryDisk } from './memory-disk.ts';
import {
  type MessageFromNode,
  type MessageToNode,
  type MessageToWorker,
  packError,
  type StartNodesMessage,
} from './messages.ts';
import type { LogLine } from './types.ts';

const releaseUrl = new URL(import.meta.resolve('doozer/package.json'));
const { version } = JSON.parse(readFileSync(releaseUrl, 'utf8')) as { version: string };

type DaemonConfig = Parameters<typeof startDaemon>[0];

/** The configurations with which the members of this thread's cluster restart. */
let members: DaemonConfig[] = [];
/** The latest start of each member. */
let daemons: Daemon[] = [];
/** How far a test has moved the cluster's time. */
let aheadMs = 0;
const wallClockMs = (): number => Date.now() + aheadMs;

parentPort?.on('message', (message: MessageToWorker) => {
  if (message === 'discard') [members, daemons, aheadMs] = [[], [], 0];
  else if ('skippedMs' in message)
    void skipTime(message.skippedMs)
      .then(() => null, packError)
      .then((reply) => message.port.postMessage(reply));
  else void startNodes(message);
});
parentPort?.postMessage('loaded');

/** Small segments and no reserve, because the disk is memory. */
const wal = { segmentBytes: 4 * 1024 * 1024, firstSegmentBytes: 64 * 1024, reserveBytes: 0 };

/** A test should not wait long for a restarted node to become a voter. */
const promoteAfterMs = 200;
const leaderPollMs = 10;

async function startNodes({
  ports,
  config: orders,
  logTo,
  target,
}: StartNodesMessage): Promise<void> {
  const [port] = ports;
  if (port === undefined) return;
  const config = { ...orders, version, failsOnBadBackupSettings: true };
  if (target === 'node') return runNode(port, config, logTo);
  if (target !== 'cluster')
    return runNode(
      port,
      must(members[target], 'a restarted node must be a member'),
      logTo,
      (daemon) => {
        daemons[target] = daemon;
      },
    );
  try {
    const initialMembers = await allocateInitialMembers(ports.length);
    const addresses = initialMembers.map(({ listen }) => listen);
    for (const [i, { listen, ...firstStart }] of initialMembers.entries()) {
      const storage = { dataDirectory: 'memory', disk: new MemoryDisk(), wal, leavesOnStop: true };
      const member = { ...config, ...storage, listen, promoteAfterMs, wallClockMs };
      const attach = addresses.filter((address) => address !== listen);
      void runNode(ports[i] ?? port, { ...member, ...firstStart }, logTo, (daemon) => {
        const { etcdAddress: etcd } = daemon;
        daemons[i] = daemon;
        members[i] = { ...member, attach, ...(etcd !== null && { etcd }) };
      });
    }
  } catch (error) {
    port.postMessage({ kind: 'ended', error: packError(error) } satisfies MessageFromNode);
  }
}

async function skipTime(ms: number): Promise<void> {
  const moveWallClock = (): number => {
    aheadMs += ms;
    return wallClockMs();
  };
  const endMs = performance.now() + limits.requestTimeoutMs;
  do {
    for (const daemon of daemons) if (await daemon.skipTime(ms, moveWallClock)) return;
    await sleep(leaderPollMs);
  } while (performance.now() < endMs);
  throw new ClusterError(
    'ERR_NO_LEADER',
    'Cannot advance the time: the cluster has no leader; start a majority of its nodes',
  );
}

async function runNode(
  port: MessagePort,
  config: DaemonConfig,
  logTo: StartNodesMessage['logTo'],
  onStarted?: (daemon: Daemon) => void,
): Promise<void> {
  const send = (message: MessageFromNode): void => port.postMessage(message);
  const log = new WorkerLogWriter(port, logTo);
  // The program may give up on a node that is still starting.
  const stopRequest = new Promise<MessageToNode>((resolve) => {
    port.on('message', (message: MessageToNode) =>
      message === 'logReceived' ? log.acknowledge() : resolve(message),
    );
  });
  try {
    const daemon = await startDaemon({
      ...config,
      writeLog: log.write,
      onInstanceStarted: (id) => send({ kind: 'began', id }),
    });
    onStarted?.(daemon);
    const { address, clusterId, webAddress, etcdAddress, stopped } = daemon;
    send({ kind: 'ready', address, clusterId, webAddress, etcdAddress });
    void stopRequest
      .then((message) => stop(daemon, message === 'stop with all'))
      .then(() => send({ kind: 'ended', error: null }));
    await stopped;
  } catch (error) {
    send({ kind: 'ended', error: packError(error) });
  }
}

/** Stops the daemon, but waits at most `limits.stopMs`. Abandoning a shutdown is safe. */
function stop(daemon: Daemon, withAll: boolean): Promise<void> {
  return new Promise((resolve) => {
    setTimeout(resolve, limits.stopMs).unref();
    daemon.stop(withAll).then(resolve, resolve);
  });
}

/** Parses a log line. The output of a crashed backup process is not JSON. */
function parseLogLine(text: string): LogLine {
  if (text.startsWith('{')) return JSON.parse(text) as LogLine;
  return { level: 'error', time: new Date().toISOString(), msg: text };
}

class WorkerLogWriter {
  readonly #port: MessagePort;
  readonly #destination: StartNodesMessage['logTo'];
  /** The number of lines that the program has not acknowledged yet. */
  #unacknowledgedLineCount = 0;

  constructor(port: MessagePort, destination: StartNodesMessage['logTo']) {
    this.#port = port;
    this.#destination = destination;
  }

  acknowledge(): void {
    this.#unacknowledgedLineCount--;
  }

  readonly write = (bytes: Buffer): number => {
    const line = parseLogLine(bytes.toString().trim());
    const { error, why } = line;
    if (typeof why === 'string') this.#send({ kind: 'waiting', reason: `it was waiting ${why}` });
    else if (typeof error === 'string') this.#send({ kind: 'waiting', reason: error });
    if (this.#destination === 'standard error') return writeSync(2, bytes);
    if (this.#destination === 'program') {
      if (this.#unacknowledgedLineCount >= limits.logLinesWaitingMax)
        throw new Error('the program is not consuming log lines');
      this.#unacknowledgedLineCount++;
      this.#send({ kind: 'log', line });
    }
    return bytes.length;
  };

  #send(message: MessageFromNode): void {
    this.#port.postMessage(message);
  }
}
