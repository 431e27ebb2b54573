// The worker thread that runs embedded nodes. It exits only when the program terminates it.
import { readFileSync, writeSync } from 'node:fs';
import { type MessagePort, parentPort } from 'node:worker_threads';
import { limits } from '../../base/index.ts';
import { claimFounders, type Daemon, startDaemon } from '../daemon/index.ts';
import { type FromNode, packError, type ToNode, type ToThread } from './messages.ts';
import type { LogLine } from './types.ts';

const releaseUrl = new URL(import.meta.resolve('doozer/package.json'));
const { version } = JSON.parse(readFileSync(releaseUrl, 'utf8')) as { version: string };

type Orders = Parameters<typeof startDaemon>[0];

parentPort?.on('message', (message: ToThread) => void begin(message));

async function begin({ ports, orders, logTo }: ToThread): Promise<void> {
  const [port, ...more] = ports;
  if (port === undefined) return;
  if (more.length === 0) return run(port, { ...orders, version }, logTo);
  try {
    const founders = await claimFounders(ports.length);
    for (const [i, listen] of [...founders.values()].entries()) {
      const own = ports[i] ?? port;
      void run(own, { ...orders, version, listen, founders }, logTo);
    }
  } catch (error) {
    port.postMessage({ kind: 'ended', error: packError(error) } satisfies FromNode);
  }
}

async function run(port: MessagePort, orders: Orders, logTo: ToThread['logTo']): Promise<void> {
  const tell = (message: FromNode): void => port.postMessage(message);
  const log = new NodeLog(port, logTo);
  let daemon: Daemon | null = null;
  port.on('message', (message: ToNode) => {
    if (message === 'heard') log.heard();
    else if (daemon !== null) {
      const withAll = message === 'stop with all';
      void stop(daemon, withAll).then(() => tell({ kind: 'ended', error: null }));
    }
  });
  try {
    daemon = await startDaemon({
      ...orders,
      writeLog: log.write,
      began: (id) => tell({ kind: 'began', id }),
    });
    const { address, webAddress, done } = daemon;
    tell({ kind: 'ready', address, webAddress });
    await done;
  } catch (error) {
    tell({ kind: 'ended', error: packError(error) });
  }
}

/** Gives up after `limits.stopMs`. Abandoning a shutdown is safe. */
function stop(daemon: Daemon, withAll: boolean): Promise<void> {
  return new Promise((resolve) => {
    setTimeout(resolve, limits.stopMs).unref();
    daemon.stop(withAll).then(resolve, resolve);
  });
}

/** Parses a log line. The output of a crashed backup process is not JSON. */
function lineOf(text: string): LogLine {
  if (text.startsWith('{')) return JSON.parse(text) as LogLine;
  return { level: 'error', time: new Date().toISOString(), msg: text };
}

class NodeLog {
  readonly #port: MessagePort;
  readonly #to: ToThread['logTo'];
  /** The number of lines that the program has not acknowledged yet. */
  #waiting = 0;

  constructor(port: MessagePort, to: ToThread['logTo']) {
    this.#port = port;
    this.#to = to;
  }

  heard(): void {
    this.#waiting--;
  }

  readonly write = (bytes: Buffer): number => {
    if (this.#to === 'standard error') return writeSync(2, bytes);
    const line = lineOf(bytes.toString().trim());
    const { error, why } = line;
    if (typeof why === 'string') this.#tell({ kind: 'waits', why: `it was waiting ${why}` });
    else if (typeof error === 'string') this.#tell({ kind: 'waits', why: error });
    if (this.#to === 'program') {
      if (this.#waiting >= limits.logLinesWaitingMax)
        throw new Error('the program is not consuming log lines');
      this.#waiting++;
      this.#tell({ kind: 'log', line });
    }
    return bytes.length;
  };

  #tell(message: FromNode): void {
    this.#port.postMessage(message);
  }
}
