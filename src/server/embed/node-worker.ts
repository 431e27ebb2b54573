// The worker thread that runs embedded nodes. It exits only when the program terminates it.
import { readFileSync, writeSync } from 'node:fs';
import { type MessagePort, parentPort } from 'node:worker_threads';
import { limits } from '../../base/index.ts';
import { allocateInitialMembers, type Daemon, startDaemon } from '../daemon/index.ts';
import {
  type MessageFromNode,
  type MessageToNode,
  packError,
  type StartNodesMessage,
} from './messages.ts';
import type { LogLine } from './types.ts';

const releaseUrl = new URL(import.meta.resolve('doozer/package.json'));
const { version } = JSON.parse(readFileSync(releaseUrl, 'utf8')) as { version: string };

type DaemonConfig = Parameters<typeof startDaemon>[0];

parentPort?.on('message', (message: StartNodesMessage) => void startNodes(message));

async function startNodes({ ports, orders: config, logTo }: StartNodesMessage): Promise<void> {
  const [port, ...more] = ports;
  if (port === undefined) return;
  if (more.length === 0) return runNode(port, { ...config, version }, logTo);
  try {
    const founders = await allocateInitialMembers(ports.length);
    for (const [i, listen] of [...founders.values()].entries()) {
      const nodePort = ports[i] ?? port;
      void runNode(nodePort, { ...config, version, listen, founders }, logTo);
    }
  } catch (error) {
    port.postMessage({ kind: 'ended', error: packError(error) } satisfies MessageFromNode);
  }
}

async function runNode(
  port: MessagePort,
  config: DaemonConfig,
  logTo: StartNodesMessage['logTo'],
): Promise<void> {
  const send = (message: MessageFromNode): void => port.postMessage(message);
  const log = new NodeLog(port, logTo);
  let daemon: Daemon | null = null;
  port.on('message', (message: MessageToNode) => {
    if (message === 'heard') log.acknowledge();
    else if (daemon !== null) {
      const withAll = message === 'stop with all';
      void stop(daemon, withAll).then(() => send({ kind: 'ended', error: null }));
    }
  });
  try {
    daemon = await startDaemon({
      ...config,
      writeLog: log.write,
      began: (id) => send({ kind: 'began', id }),
    });
    const { address, webAddress, etcdAddress, done } = daemon;
    send({ kind: 'ready', address, webAddress, etcdAddress });
    await done;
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

class NodeLog {
  readonly #port: MessagePort;
  readonly #to: StartNodesMessage['logTo'];
  /** The number of lines that the program has not acknowledged yet. */
  #unacknowledged = 0;

  constructor(port: MessagePort, to: StartNodesMessage['logTo']) {
    this.#port = port;
    this.#to = to;
  }

  acknowledge(): void {
    this.#unacknowledged--;
  }

  readonly write = (bytes: Buffer): number => {
    if (this.#to === 'standard error') return writeSync(2, bytes);
    const line = parseLogLine(bytes.toString().trim());
    const { error, why } = line;
    if (typeof why === 'string') this.#send({ kind: 'waits', why: `it was waiting ${why}` });
    else if (typeof error === 'string') this.#send({ kind: 'waits', why: error });
    if (this.#to === 'program') {
      if (this.#unacknowledged >= limits.logLinesWaitingMax)
        throw new Error('the program is not consuming log lines');
      this.#unacknowledged++;
      this.#send({ kind: 'log', line });
    }
    return bytes.length;
  };

  #send(message: MessageFromNode): void {
    this.#port.postMessage(message);
  }
}
