// Checks the promises of docs/reference/faults.md on a node that no other node can stand in for.
import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { errorMessage, getErrorCode } from '../../src/base/index.ts';
import type { Client } from '../../src/client/connect/index.ts';
import { DrillCluster } from '../support/cluster.ts';
import type { Doozerd, Scratch } from '../support/processes.ts';
import { run } from '../support/root.ts';
import { expect, pause, until } from '../support/wait.ts';
import { type FileSystem, mib, SmallDisk } from './small-disk.ts';

export type Scenario = {
  readonly fileSystem: FileSystem;
  readonly name: string;
  readonly mountOptions?: readonly string[];
  readonly fill: (node: SoleVoter) => Promise<void>;
};

const fileCount = 200;
const deletesPerStep = 30;
const restarts = ['SIGKILL', 'SIGKILL', 'SIGTERM', 'SIGKILL'] as const;
/** A node checks its disk once a second, and creates its reserves within two checks. */
const checksMs = 2500;

const fillSuddenly = async ({ disk }: SoleVoter) => disk.fill();

async function fillByWrites(node: SoleVoter): Promise<void> {
  node.disk.fillUpTo(40 * mib);
  await node.writeUntilRejected();
  node.disk.fill();
}

async function copyWhileRunning(node: SoleVoter): Promise<void> {
  // A file may vanish during the copy.
  await until('a copy of the data directory', 5000, () => node.copy());
  node.disk.fill();
}

async function copyWhileStopped(node: SoleVoter): Promise<void> {
  await node.stop('SIGTERM');
  node.copy();
  node.disk.fill();
  await node.start();
}

async function takeSnapshot({ disk }: SoleVoter): Promise<void> {
  run('btrfs', 'subvolume', 'snapshot', '-r', disk.root, join(disk.root, 'snapshot'));
  await pause(checksMs);
  disk.fill();
}

export const scenarios: readonly Scenario[] = [
  { fileSystem: 'ext4', name: 'filled suddenly', fill: fillSuddenly },
  { fileSystem: 'ext4', name: 'filled by the node', fill: fillByWrites },
  { fileSystem: 'xfs', name: 'filled by the node', fill: fillByWrites },
  { fileSystem: 'xfs', name: 'cp -r of the running node', fill: copyWhileRunning },
  { fileSystem: 'xfs', name: 'cp -r of the stopped node', fill: copyWhileStopped },
  { fileSystem: 'btrfs', name: 'filled suddenly', fill: fillSuddenly },
  { fileSystem: 'btrfs', name: 'filled by the node', fill: fillByWrites },
  { fileSystem: 'btrfs', name: 'cp -r of the stopped node', fill: copyWhileStopped },
  { fileSystem: 'btrfs', name: 'snapshot of the running node', fill: takeSnapshot },
  {
    fileSystem: 'btrfs',
    name: 'compressed, filled suddenly',
    mountOptions: ['compress=zstd'],
    fill: fillSuddenly,
  },
];

/** @throws if the node breaks a promise. */
export async function runScenario(
  scratch: Scratch,
  scenario: Scenario,
  release: string | undefined,
): Promise<void> {
  const disk = new SmallDisk(scratch, scenario.fileSystem, scenario.mountOptions);
  const cluster = await DrillCluster.plan(scratch, 1, '--data-dir', disk.data);
  if (release !== undefined) cluster.releaseAt.set(0, release);
  const node = new SoleVoter(cluster, disk);
  try {
    await node.start();
    await node.writeFiles();
    await until('the reserve', 10_000, () => existsSync(join(disk.data, 'reserve')) || null);
    await scenario.fill(node);
    await node.deleteAndVerify();
    await node.waitForAlarm();
    for (const signal of restarts) {
      await node.stop(signal);
      // The other program takes whatever the node has freed.
      disk.fill();
      await node.start();
      await node.deleteAndVerify();
      await node.waitForAlarm();
    }
    expect(!node.hasLoggedAlarmCleared, 'the alarm is not logged as cleared on a full disk');
    disk.free();
    await node.waitUntilWritable();
    await node.stop('SIGKILL');
    await node.start();
    await node.deleteAndVerify();
  } catch (error) {
    throw new Error(node.describeExit() ?? errorMessage(error));
  } finally {
    await node.stop('SIGKILL');
  }
  disk.unmount();
}

class SoleVoter {
  readonly disk: SmallDisk;
  readonly #cluster: DrillCluster;
  /** The files that the acknowledged writes and deletes have left. */
  readonly #files = new Map<string, Buffer>();
  #process: Doozerd | null = null;
  #logOffset = 0;

  constructor(cluster: DrillCluster, disk: SmallDisk) {
    this.#cluster = cluster;
    this.disk = disk;
  }

  get hasLoggedAlarmCleared(): boolean {
    return /"disk-(full|low)".*alarm cleared/.test(this.#readLog());
  }

  describeExit(): string | null {
    return this.#process?.exitedUnexpectedly
      ? `the node exited: ${this.#process.tail(2).trim()}`
      : null;
  }

  async start(): Promise<void> {
    this.#logOffset = this.#readLog().length;
    const started = this.#cluster.start(0);
    this.#process = started;
    await until('the node to serve or exit', 10_000, () =>
      started.isRunning ? this.#withClient((client) => client.revision()) : 0,
    );
    expect(started.isRunning, 'the node starts');
  }

  async stop(signal: 'SIGKILL' | 'SIGTERM'): Promise<void> {
    this.#process?.signal(signal);
    await this.#process?.ended;
  }

  /** Shares the blocks of the files, which GNU cp does by default since coreutils 9. */
  copy(): string {
    return run('cp', '-r', '--reflink=always', this.disk.data, join(this.disk.root, 'copy'));
  }

  writeFiles(): Promise<void> {
    return this.#withClient(async (client) => {
      while (this.#files.size < fileCount) await this.#write(client, 1024);
    });
  }

  writeUntilRejected(): Promise<void> {
    return this.#withClient(async (client) => {
      try {
        for (;;) await this.#write(client, mib / 8);
      } catch (error) {
        if (getErrorCode(error) !== 'ERR_DISK_FULL') throw error;
      }
    });
  }

  deleteAndVerify(): Promise<void> {
    return this.#withClient(async (client) => {
      for (const path of [...this.#files.keys()].slice(0, deletesPerStep)) {
        await client.delete(path);
        this.#files.delete(path);
      }
      let count = 0;
      for await (const { path, body } of client.walk('/files/*')) {
        expect(this.#files.get(path)?.equals(body) === true, `${path} is as acknowledged`);
        count++;
      }
      expect(count === this.#files.size, `${this.#files.size} files exist, not ${count}`);
    });
  }

  /** Also waits for the space check, which restores the reserve for the next start. */
  async waitForAlarm(): Promise<void> {
    await until('the alarm disk-full', 5000, () => {
      const log = this.#readLog().slice(this.#logOffset);
      return (log.includes('"disk-full"') && log.includes('"disk is full"')) || null;
    });
  }

  async waitUntilWritable(): Promise<void> {
    await until('the alarm to clear', 10_000, () => this.hasLoggedAlarmCleared || null);
    await this.#withClient((client) => this.#write(client, 1024));
  }

  async #write(client: Client, bytes: number): Promise<void> {
    const [path, body] = [`/files/${randomBytes(8).toString('hex')}`, randomBytes(bytes)];
    await client.set(path, body);
    this.#files.set(path, body);
  }

  #withClient<T>(action: (client: Client) => Promise<T>): Promise<T> {
    return this.#cluster.withClient([0], action);
  }

  #readLog(): string {
    return this.#process === null ? '' : this.#process.output;
  }
}
