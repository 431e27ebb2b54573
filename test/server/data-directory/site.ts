// Simulated machines that stay down when their node exits, and an operator who reads its advice.

import { expect } from 'vitest';
import { CopyOnWriteSpace } from '../../../sim/disk/copy-on-write.ts';
import { forEachFile } from '../../../sim/disk/directory-tree.ts';
import { SimDisk } from '../../../sim/disk/disk.ts';
import { FileImage } from '../../../sim/disk/image.ts';
import { MountedDisk } from '../../../sim/disk/mounted.ts';
import { restoreManually } from '../../../sim/faults/manual-restore.ts';
import { Machine } from '../../../sim/machine.ts';
import { connectClient } from '../../../sim/net/connect-client.ts';
import { SimNet } from '../../../sim/net/net.ts';
import { steadyPace } from '../../../sim/process.ts';
import { SimStore } from '../../../sim/store.ts';
import { concatBytes, utf8 } from '../../../src/base/index.ts';
import type { Client } from '../../../src/client/index.ts';
import { slotPath } from '../../../src/core/paths/index.ts';
import type { Disk } from '../../../src/io/interfaces/index.ts';
import { Reader } from '../../../src/protocol/index.ts';
import { initStore } from '../../../src/server/backup/index.ts';
import {
  type EpochPlan,
  type InstanceOptions,
  startEpoch,
} from '../../../src/server/lifecycle/index.ts';
import { checkDataDir, type DataDirReport } from '../../../src/server/wal/index.ts';
import { Stage } from '../../sim/stage.ts';
import { type FileKind, faults, selectFiles } from './file-kinds.ts';

const noop = (): void => {};
const logger = { error: noop, info: noop, debug: noop, child: () => logger };

const envelopeHeadBytes = 24;
export const reserveBytes = 20_480;
export const scrubIntervalMs = 6000;

const defaults: InstanceOptions = {
  clusterName: 'sim',
  attach: [],
  bootUri: null,
  pulseMs: 5000,
  silenceMs: 5000,
  promoteAfterMs: 100,
  historyRevisions: 100,
  eventSeconds: 3600,
  dataDirectory: 'data',
  minVoters: 2,
  secrets: { rw: '', ro: '' },
  version: 'sim',
  timing: { tickMs: 200, heartbeatTicks: 2, electionTimeoutTicks: 8 },
  snapshotEveryBytes: 40_000,
  catchUpLogBytes: 400,
  wal: {
    segmentBytes: 20_480,
    reserveBytes,
    readableBytes: 70_000,
    valueCacheBytes: 4096,
    valueFileBytesMin: 16_384,
    scrubIntervalMs,
    valueScrubIntervalMs: scrubIntervalMs,
  },
};

export const addressAt = (i: number): string => `10.0.0.${i + 1}:8046`;
const bodyOf = (path: string): string => path.padEnd(2000, path);

export class Site extends Stage {
  /** Applies to the machines that are added later. */
  isCopyOnWrite = false;
  readonly machines: Machine[] = [];
  readonly replicas = new Set<Machine>();
  /** The message with which each machine's last process failed. */
  readonly refusals = new Map<Machine, string>();
  readonly net = new SimNet(this.world);
  /** The paths of the acknowledged writes. */
  acknowledged: string[] = [];
  store: SimStore | null = null;
  #writeCount = 0;
  #failure: unknown = null;

  protected override step(): boolean {
    if (this.#failure !== null) throw this.#failure;
    return super.step();
  }

  get members(): Machine[] {
    return this.machines.filter((machine) => !this.replicas.has(machine));
  }

  addMachine(options: Partial<InstanceOptions> = {}): Machine {
    const { machines, net, store, world } = this;
    const name = 'ABCD'.charAt(machines.length);
    const disk = new SimDisk(world, name, { slowMs: 0, tailMs: 0 });
    disk.wasCorrupted = true;
    if (this.isCopyOnWrite)
      disk.copyOnWrite = new CopyOnWriteSpace({ canReserve: false, failsInSync: false });
    const machine = new Machine(name, addressAt(machines.length), {
      world,
      net,
      disk,
      store,
      observer: new Proxy({}, { get: () => noop }),
      options: { ...defaults, ...options, wal: { ...defaults.wal, ...options.wal } },
      getClockPace: () => steadyPace,
      onExit: (_, error) => void (error && this.refusals.set(machine, error.message)),
      onViolation: (violation) => {
        this.#failure ??= violation;
      },
      onCopyReport: noop,
    });
    machines.push(machine);
    if (options.isReplica) this.replicas.add(machine);
    return machine;
  }

  async createCluster(size: number, hasBackup = false): Promise<void> {
    if (hasBackup) {
      this.store = new SimStore(this.world);
      await this.done(initStore({ store: this.store.memoryStore, key: null }, true));
    }
    await this.start(this.addMachine(hasBackup ? { seeds: [addressAt(0)], minVoters: 1 } : {}));
    for (let i = 1; i < size; i++) {
      await this.withClient(this.machines[0], (client) => client.set(slotPath(`${i}`), ''));
      await this.start(this.addMachine(), [addressAt(0)]);
    }
    await this.untilHealthy();
  }

  /** Without `--join`, a member that forgot its cluster would bootstrap another. */
  launch(machine: Machine, join = this.replicas.has(machine) ? [addressAt(0)] : []): void {
    this.refusals.delete(machine);
    machine.start(join);
  }

  async start(machine: Machine, join?: string[]): Promise<void> {
    this.launch(machine, join);
    await this.until(() => machine.isUp || machine.state === 'down');
  }

  async stop(machine: Machine): Promise<void> {
    machine.terminate();
    await this.until(() => machine.state === 'down');
  }

  async untilHealthy(): Promise<void> {
    for (let polls = 0; !this.#isHealthy(); polls++) {
      expect([...this.refusals.values()]).toEqual([]);
      if (polls === 300) await this.until(() => this.#isHealthy(), 0);
      await this.pass(200);
    }
  }

  #isHealthy(): boolean {
    const leader = this.members.find(({ node }) => node?.isLeader())?.node.status();
    if (leader === undefined || leader.membership.outgoing !== null) return false;
    return this.machines.every((machine) => {
      if (!machine.isUp || machine.mayHaveLostEntries) return false;
      const { appliedIndex, id, lineage, valueDamage } = machine.node.status();
      return (
        lineage?.clusterId === leader.lineage?.clusterId &&
        !valueDamage.isRepairing &&
        valueDamage.lostCount === 0 &&
        appliedIndex === leader.raft.lastPosition.index &&
        (this.replicas.has(machine) || leader.membership.voters.includes(id))
      );
    });
  }

  async withClient<T>({ address }: Machine, use: (client: Client) => Promise<T>): Promise<T> {
    const options = { addresses: [address], onlyThese: true, sessionLengthMs: null };
    const prng = this.world.createPrng(`client ${this.world.nowMs}`);
    const client = await this.done(connectClient(this.net, this.process(), prng, options));
    return this.done(use(client).finally(() => client.close()));
  }

  write(count: number): Promise<void> {
    return this.withClient(this.machines[0], async (client) => {
      const paths = Array.from({ length: count }, () => `/data/${this.#writeCount++}`);
      await Promise.all(paths.map((path) => client.set(path, bodyOf(path))));
      this.acknowledged.push(...paths);
    });
  }

  /** Returns the acknowledged writes that a machine does not serve. */
  listLost(machine: Machine): Promise<string[]> {
    return this.withClient(machine, async (client) => {
      const found = new Map<string, string>();
      for await (const { path, body } of client.walk('/data/*'))
        found.set(path, Buffer.from(body).toString());
      return this.acknowledged.filter((path) => found.get(path) !== bodyOf(path));
    });
  }

  /** Sends the requests of `doozer lost-keys --drop` if the node reports lost values by itself. */
  async dropLostKeys(machine: Machine): Promise<void> {
    await this.until(() => !machine.node.status().valueDamage.isRepairing);
    if (machine.node.status().valueDamage.lostCount === 0) return;
    await this.withClient(machine, async (client) => {
      const { values } = await client.admin.lostValues({ recheck: 'none', from: 0 });
      for (const { path, changed } of values) {
        await expect(client.get(path)).rejects.toThrow('damaged');
        await client.delete(path, { ifRevision: changed });
        this.acknowledged = this.acknowledged.filter((other) => other !== path);
      }
    });
    await this.untilHealthy();
  }

  readFiles({ disk }: Machine): Map<string, Uint8Array> {
    const files = new Map<string, Uint8Array>();
    forEachFile(disk.directoryTree.root, (path, file) => files.set(path, file.read(0, file.size)));
    return files;
  }

  /** Returns true if the seed has stored its choice of the seed that may bootstrap. */
  hasVoted({ disk }: Machine): boolean {
    const file = disk.directoryTree.find('seed-vote');
    if (file === null) return false;
    const reader = new Reader(file.read(0, file.size).subarray(envelopeHeadBytes), 'seed-vote');
    const [, candidate] = [reader.text(), reader.text()];
    return candidate !== '';
  }

  /** Creates a new file, which a descriptor of an earlier one does not refer to. */
  putFile({ disk: { directoryTree } }: Machine, path: string, bytes: Uint8Array): void {
    if (path.includes('/')) directoryTree.makeDirectories(path.slice(0, path.lastIndexOf('/')));
    const file = new FileImage();
    file.write(0, [bytes]);
    file.sync();
    const { directory, name } = directoryTree.locateEntry(path);
    for (const entries of [directory.visibleEntries, directory.durableEntries])
      entries.set(name, file);
  }

  remove({ disk: { directoryTree } }: Machine, path: string): void {
    const paths = path === '' ? [...directoryTree.root.visibleEntries.keys()] : [path];
    for (const each of paths) directoryTree.loseEntry(directoryTree.locateEntry(each));
  }

  damage(machine: Machine, kind: FileKind, fault: string): void {
    const files = this.readFiles(machine);
    for (const path of selectFiles(kind, [...files.keys()])) {
      if (fault === 'replaced') this.putFile(machine, path, files.get(path));
      else if (fault === 'deleted') this.remove(machine, path);
      else {
        const file = machine.disk.directoryTree.find(path);
        file.resize(0);
        file.write(0, [faults[fault](files.get(path))]);
        file.sync();
      }
    }
    if (fault === 'deleted' && kind.directory !== undefined) this.remove(machine, kind.directory);
  }

  /** Does the work of `doozerd check`, and verifies that no file changes. */
  async check(machine: Machine): Promise<DataDirReport> {
    const dump = () =>
      concatBytes([...this.readFiles(machine)].flatMap(([path, bytes]) => [utf8(path), bytes]));
    const before = dump();
    const report = await this.runOffline(machine, checkDataDir);
    expect(Buffer.compare(dump(), before)).toBe(0);
    return report;
  }

  /** Starts a machine as its refusal advises. Returns true if the operator was told of lost writes. */
  async followAdvice(machine: Machine): Promise<boolean> {
    const advice = this.refusals.get(machine);
    const others = this.members.filter((other) => other !== machine).map(({ address }) => address);
    if (/create the data directory again|give the replica its own directory/.test(advice)) {
      machine.loseDataDirectory();
      await this.start(machine);
    } else if (others.length > 0) {
      if (!advice.includes('--join')) {
        expect(advice).toMatch(/move the (whole )?data directory aside and attach/);
        machine.loseDataDirectory();
      }
      await this.start(machine, others);
    } else if (advice.includes('doozerd new-epoch')) {
      const plan = await this.startEpoch(machine, true);
      await this.start(machine);
      return !plan.hasAllAcknowledgedWrites;
    } else {
      expect(advice).toMatch(/move the data directory aside and restore a backup/);
      machine.loseDataDirectory();
      this.refusals.delete(machine);
      await this.done(
        restoreManually({ coverageCounts: {}, world: this.world }, this.store, machine, 100),
      );
    }
    return false;
  }

  /** Does the work of `doozerd new-epoch --yes`, which declines if other members respond. */
  startEpoch(machine: Machine, isApproved: boolean): Promise<EpochPlan> {
    const random = { bytes: (count: number) => new Uint8Array(count).fill(7), seed: () => 7 };
    return this.runOffline(machine, (disk) =>
      startEpoch({ disk, logger, random, remedy: 'repeat it' }, async () => isApproved),
    );
  }

  runOffline<T>({ disk }: Machine, run: (disk: Disk) => Promise<T>): Promise<T> {
    return this.done(run(new MountedDisk(disk, this.process())));
  }
}
