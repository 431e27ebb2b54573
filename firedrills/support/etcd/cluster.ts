// The operations on a cluster. They use only etcd's flags and tools, so they run on either server.

import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { freePorts, type Scratch } from '../processes.ts';
import { until } from '../wait.ts';
import { type Flags, toArguments, toInitialFlags, toRestoreArguments } from './launch.ts';
import { Member } from './member.ts';
import { runTool } from './tools.ts';

export type ListedMember = {
  readonly id: string;
  readonly name: string;
  readonly peerUrl: string;
  readonly clientUrl: string;
  readonly isVoter: boolean;
};

export type Snapshot = {
  readonly file: string;
  /** The keys that its member was known to have. */
  readonly keys: ReadonlySet<string>;
  /** The number of writes that had started before it was saved. */
  readonly writeCount: number;
};

export type Machines = readonly [Member, Member, Member, Member, Member];

const stepMs = 30_000;

/** The ports of all open clusters. That of a stopped member looks free, but its peers still dial it. */
const portOwners = new Map<number, Cluster>();

export class Cluster {
  readonly machines: Machines;
  readonly scratch: Scratch;
  readonly label: string;
  readonly directory: string;
  /** The acknowledged keys, except those that the operator has chosen to lose. */
  readonly requiredKeys = new Set<string>();
  /** The credentials of `etcdctl`. */
  clientFlags: Flags = {};
  readonly #keys: string[] = [];

  private constructor(scratch: Scratch, label: string, command: readonly string[]) {
    const create = (name: string): Member => new Member(scratch, label, name, command);
    this.machines = [create('a'), create('b'), create('c'), create('d'), create('e')];
    this.scratch = scratch;
    this.label = label;
    this.directory = join(scratch.folder, label);
  }

  /** Returns five stopped machines, of which the first three are configured as a new cluster. */
  static async plan(scratch: Scratch, label: string, command: readonly string[]): Promise<Cluster> {
    const cluster = new Cluster(scratch, label, command);
    mkdirSync(cluster.directory, { recursive: true });
    for (const member of cluster.machines) {
      member.clientUrl = await cluster.allocateUrl();
      member.peerUrl = await cluster.allocateUrl();
      member.metricsUrl = await cluster.allocateUrl();
    }
    cluster.configure(cluster.founders);
    return cluster;
  }

  /** Deletes the data, because etcd preallocates 128 MB for each member. The logs stay. */
  async close(): Promise<void> {
    await this.wipe(...this.machines);
    for (const [port, owner] of portOwners) if (owner === this) portOwners.delete(port);
  }

  get founders(): Member[] {
    return this.machines.slice(0, 3);
  }

  get running(): Member[] {
    return this.machines.filter(({ program }) => program !== null);
  }

  get enabled(): Member[] {
    return this.machines.filter(({ isEnabled }) => isEnabled);
  }

  async allocateUrl(): Promise<string> {
    const [port = 0] = await freePorts(1);
    if (portOwners.has(port)) return this.allocateUrl();
    portOwners.set(port, this);
    return `http://127.0.0.1:${port}`;
  }

  /** Configures `members` as a new cluster, and the other machines to join it. */
  configure(members: readonly Member[]): void {
    for (const member of this.machines)
      member.initialFlags = members.includes(member)
        ? toInitialFlags(member, members)
        : { ...toInitialFlags(member, [...members, member]), 'initial-cluster-state': 'existing' };
  }

  setFlags(flags: Flags): void {
    for (const member of this.machines) Object.assign(member.flags, flags);
  }

  /** Starts the members, and waits until all that should run are healthy voters. */
  async startAndWait(...members: readonly Member[]): Promise<void> {
    for (const member of members) member.start();
    for (const member of this.enabled) {
      await this.waitFor(
        `${member.name} to be a healthy voter`,
        async () =>
          member.program === null ||
          ((await member.passesProbe()) &&
            (await this.listMembers([member])).some(
              ({ isVoter, name }) => isVoter && name === member.name,
            )),
      );
      if (member.program === null) throw new Error(`${member.name} has exited; see its log`);
    }
  }

  async kill(...members: readonly Member[]): Promise<void> {
    await Promise.all(members.map((member) => member.stop('SIGKILL')));
  }

  async wipe(...members: readonly Member[]): Promise<void> {
    await this.kill(...members);
    for (const member of members) member.deleteData();
  }

  async waitFor(what: string, isDone: () => boolean | Promise<boolean>): Promise<void> {
    await until(what, stepMs, async () => (await isDone()) || null, 300);
  }

  etcdctlOnce(args: readonly string[], at: readonly Member[] = this.running): Promise<string> {
    if (at.length === 0) return Promise.reject(new Error('no member runs'));
    const endpoints = at.map(({ clientUrl }) => clientUrl).join();
    return runTool('etcdctl', [...toArguments({ endpoints, ...this.clientFlags }), ...args]);
  }

  /** Repeats the command until it succeeds, as an operator does during an election. */
  async etcdctl(args: readonly string[], at?: readonly Member[]): Promise<string> {
    const attempt = () => this.etcdctlOnce(args, at);
    return (await until(`etcdctl ${args.join(' ')}`, stepMs, attempt, 700)).value;
  }

  /** Returns a new key. Its value must be the key itself. */
  createKey(): string {
    const key = `drill/key-${this.#keys.length}`;
    this.#keys.push(key);
    return key;
  }

  /** Writes a new key, and waits until each of the members has it. */
  async write(at: readonly Member[] = this.running): Promise<void> {
    const key = this.createKey();
    await this.etcdctl(['put', key, key], at);
    this.requiredKeys.add(key);
    for (const member of at) {
      await this.etcdctl(['get', key], [member]);
      member.received = new Set(this.requiredKeys);
    }
  }

  /** Returns the drill's keys and values after a linearizable read. */
  async read(member: Member, ...options: readonly string[]): Promise<Map<string, string>> {
    const output = await this.etcdctlOnce(['get', '--prefix', 'drill/', ...options], [member]);
    const pairs = output.matchAll(/(.*)\n(.*)\n/g);
    return new Map(Array.from(pairs, ([, key = '', value = '']) => [key, value]));
  }

  /** Records that the operator accepts the loss of all other keys. */
  requireOnly(keys: ReadonlySet<string>): void {
    for (const key of this.requiredKeys) if (!keys.has(key)) this.requiredKeys.delete(key);
  }

  async listMembers(at?: readonly Member[]): Promise<ListedMember[]> {
    const lines = (await this.etcdctlOnce(['member', 'list'], at)).trim().split('\n');
    return lines.map((line) => {
      const [id = '', , name = '', peerUrl = '', clientUrl = '', isLearner] = line.split(', ');
      return { id, name, peerUrl, clientUrl, isVoter: isLearner === 'false' };
    });
  }

  async findId(member: Member): Promise<string> {
    const others = this.running.filter((other) => other !== member);
    const find = async () => findListed(await this.listMembers(others), member)?.id ?? null;
    return (await until(`the id of ${member.name}`, stepMs, find, 300)).value;
  }

  async saveSnapshot(from: Member): Promise<Snapshot> {
    const writeCount = this.#keys.length;
    const file = join(this.directory, `snapshot-${writeCount}.db`);
    await this.etcdctlOnce(['snapshot', 'save', file, '--command-timeout=10s'], [from]);
    return { file, writeCount, keys: new Set(from.received) };
  }

  /** Runs `etcdutl snapshot restore` for one of `members`. */
  async restore(
    member: Member,
    snapshot: Snapshot,
    members: readonly Member[],
    flags: Flags,
  ): Promise<void> {
    const initialFlags = toInitialFlags(member, members);
    const args = toRestoreArguments(member, snapshot.file, { ...initialFlags, ...flags });
    await runTool('etcdutl', args);
    member.initialFlags = initialFlags;
    member.received = new Set(snapshot.keys);
    member.rolledBack = this.#keys.slice(snapshot.writeCount);
    this.requireOnly(snapshot.keys);
  }
}

export function findListed(
  list: readonly ListedMember[],
  member: Member,
): ListedMember | undefined {
  return (
    list.find(({ name }) => name === member.name) ??
    list.find(({ peerUrl }) => peerUrl === member.peerUrl)
  );
}
