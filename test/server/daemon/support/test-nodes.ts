import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { onTestFailed } from 'vitest';
import { doozerd } from '../../../../src/cli/doozerd/main.ts';
import { type Client, type ConnectOptions, connect } from '../../../../src/client/connect/index.ts';
import { connectOptionNames } from '../../../../src/client/connect/options.ts';
import {
  type Daemon,
  type DaemonOptions,
  startDaemon,
} from '../../../../src/server/daemon/index.ts';
import { FakeTerminal } from '../../../cli/fake-terminal.ts';
import { expectNoBlockingReads } from '../../../support/blocking-reads.ts';
import { findFreeAddress } from '../../../support/free-addresses.ts';
import { rejectUnknownOptions } from '../../../support/options.ts';
import { until } from '../../../support/until.ts';
import { daemonOptionNames } from './option-names.ts';

/** On a busy machine, a node may not respond within the default timeouts of a client. */
export const longTimeouts = { openTimeoutMs: 60_000, requestTimeoutMs: 60_000 };

/**
 * Runs real nodes in this process on free ports. Their data directories are in a temporary
 * directory that `end` removes.
 */
export class TestNodes {
  #directory: string | null = null;
  readonly #daemons = new Set<Daemon>();
  readonly #clients = new Set<Client>();

  /** Starts a node on a free port, with its data in the directory `name`. */
  async start(name: string, options: Partial<DaemonOptions> = {}): Promise<Daemon> {
    rejectUnknownOptions(options, daemonOptionNames);
    const daemon = await startDaemon({
      clusterName: 'test',
      listen: options.listen ?? (await findFreeAddress()),
      attach: [],
      bootUri: null,
      web: null,
      isWebAddressExplicit: false,
      pulseMs: 1000,
      silenceMs: 60_000,
      promoteAfterMs: 50,
      historyRevisions: 2000,
      dataDirectory: this.data(name),
      minVoters: 2,
      secrets: { rw: '', ro: '' },
      version: '1.2.3',
      tls: null,
      logLevel: 'error',
      ...options,
    });
    this.#daemons.add(daemon);
    return daemon;
  }

  /** Starts a cluster of `count` voters. The first one returned is the one that bootstrapped it. */
  async voters(count: number, options: Partial<DaemonOptions> = {}): Promise<Daemon[]> {
    const first = await this.start('0', options);
    const all = [first];
    const secret = options.secrets?.rw ?? '';
    const client = await this.clientWith({ addresses: [first.address], secret });
    for (let i = 1; i < count; i++) {
      all.push(await this.start(String(i), { ...options, attach: [first.address] }));
      await client.set(`/ctl/cal/${i}`, '', { ifAbsent: true });
    }
    await until(async () => (await slots(client)).every((id) => id !== ''), 'all slots are held');
    return all;
  }

  get folder(): string {
    this.#directory ??= mkdtempSync(join(tmpdir(), 'doozer-daemon-'));
    return this.#directory;
  }

  data(name: string): string {
    return join(this.folder, name);
  }

  /** Connects a client to these nodes. */
  client(...daemons: readonly Daemon[]): Promise<Client> {
    return this.clientWith({ addresses: daemons.map(({ address }) => address) });
  }

  async clientWith(options: ConnectOptions): Promise<Client> {
    rejectUnknownOptions(options, connectOptionNames);
    const client = await connect({ ...longTimeouts, ...options });
    this.#clients.add(client);
    return client;
  }

  /** Closes all clients, stops all nodes and deletes their data. The object can then be reused. */
  async end(): Promise<void> {
    await Promise.all([...this.#clients].map((client) => client.close()));
    await Promise.all([...this.#daemons].map((daemon) => daemon.stop()));
    this.#clients.clear();
    this.#daemons.clear();
    if (this.#directory !== null) rmSync(this.#directory, { recursive: true, force: true });
    this.#directory = null;
    expectNoBlockingReads();
  }
}

/** Collects the log of the node that is started with `options`, and prints it if the test fails. */
export function captureLog() {
  let text = '';
  onTestFailed(() => void process.stderr.write(text));
  const writeLog = (bytes: Buffer): number => {
    text += bytes.toString();
    return bytes.length;
  };
  return { options: { logLevel: 'info', writeLog } as const, text: () => text };
}

/** Waits for `work`, but fails with the daemon's error if that ends first. A daemon does not log it. */
export const whileRunning = <T>(daemon: Daemon, work: Promise<T>): Promise<T> =>
  Promise.race([work, daemon.stopped.then(() => work)]);

/**
 * Runs an offline `doozerd` command, such as `check` or `new-epoch`, and returns its status and
 * output.
 */
export async function runOfflineCommand(...args: string[]) {
  const terminal = new FakeTerminal('', {});
  const status = await doozerd(args, terminal, async () => {
    throw new Error('this command must not start a node');
  });
  return { status, output: terminal.output, errors: terminal.errors };
}

/** Returns the id in each voter slot, in order. An empty slot gives an empty string. */
export async function slots(client: Client): Promise<string[]> {
  const holders: string[] = [];
  for await (const file of client.walk('/ctl/cal/*')) holders.push(textOf(file.body));
  return holders;
}

export const textOf = (bytes: Uint8Array | undefined): string =>
  Buffer.from(bytes ?? []).toString();

export async function read(client: Client, path: string): Promise<string | null> {
  const file = await client.get(path);
  return file === null ? null : textOf(file.body);
}
