// The steps of a runbook. They use only etcd's flags and tools, so they run on either server.
import { execFile } from 'node:child_process';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { freePorts, type Scratch } from '../support/processes.ts';
import { Program } from '../support/programs.ts';
import { until } from '../support/wait.ts';

type Flags = Record<string, string>;

export type Member = {
  readonly name: string;
  readonly directory: string;
  readonly clientUrl: string;
  peerUrl: string;
  /** As in a unit file, these stay until a step changes them. */
  flags: Flags;
  program: Program | null;
};

const stepMs = 15_000;
const run = promisify(execFile);
const toArguments = (flags: Flags): string[] =>
  Object.entries(flags).map(([name, value]) => `--${name}=${value}`);

export const allocateUrl = async (): Promise<string> =>
  `http://127.0.0.1:${(await freePorts(1))[0]}`;

export class Cluster {
  readonly members: readonly [Member, Member, Member];
  readonly #scratch: Scratch;
  readonly #label: string;
  readonly #command: readonly string[];
  #writeCount = 0;

  private constructor(
    scratch: Scratch,
    label: string,
    command: readonly string[],
    members: Cluster['members'],
  ) {
    this.#scratch = scratch;
    this.#label = label;
    this.#command = command;
    this.members = members;
    for (const member of members) member.flags = this.#getInitialFlags(member);
  }

  static async plan(scratch: Scratch, label: string, command: readonly string[]): Promise<Cluster> {
    const create = async (name: string): Promise<Member> => ({
      name,
      directory: join(scratch.folder, `${label}-${name}`),
      clientUrl: await allocateUrl(),
      peerUrl: await allocateUrl(),
      flags: {},
      program: null,
    });
    return new Cluster(scratch, label, command, [
      await create('a'),
      await create('b'),
      await create('c'),
    ]);
  }

  get running(): Member[] {
    return this.members.filter(({ program }) => program !== null);
  }

  start(member: Member, command: readonly string[] = this.#command): void {
    const { clientUrl, directory, flags, name, peerUrl } = member;
    const args = toArguments({
      name,
      'data-dir': directory,
      'listen-client-urls': clientUrl,
      'advertise-client-urls': clientUrl,
      'listen-peer-urls': peerUrl,
      ...flags,
    });
    const program = new Program(this.#scratch, `${this.#label}-${name}`, [...command, ...args]);
    member.program = program;
    void program.ended.then(() => {
      if (member.program === program) member.program = null;
    });
  }

  async startAndWait(...members: readonly Member[]): Promise<void> {
    for (const member of members) this.start(member);
    await this.waitUntilHealthy();
  }

  async waitUntilHealthy(): Promise<void> {
    for (const member of this.running)
      await this.waitFor(
        `${member.name} to be a healthy voter`,
        async () =>
          (await this.passesProbe(member, '/health')) &&
          (await this.listMembers([member])).some(
            ({ isVoter, name }) => isVoter && name === member.name,
          ),
      );
  }

  async kill(...members: readonly Member[]): Promise<void> {
    await Promise.all(members.map(async ({ program }) => program?.stop('SIGKILL')));
  }

  async wipe(...members: readonly Member[]): Promise<void> {
    await this.kill(...members);
    for (const { directory } of members) rmSync(directory, { recursive: true, force: true });
  }

  async waitFor(what: string, isDone: () => boolean | Promise<boolean>): Promise<void> {
    await until(`${what} (${this.#label})`, stepMs, async () => (await isDone()) || null, 200);
  }

  passesProbe({ clientUrl }: Member, path: string): Promise<boolean> {
    return fetch(clientUrl + path, { signal: AbortSignal.timeout(stepMs) }).then(
      ({ ok }) => ok,
      () => false,
    );
  }

  /** Repeats the command until it succeeds, as an operator does during an election. */
  async etcdctl(
    args: readonly string[],
    members: readonly Member[] = this.running,
  ): Promise<string> {
    const endpoints = `--endpoints=${members.map(({ clientUrl }) => clientUrl).join()}`;
    const attempt = () => run('etcdctl', [endpoints, ...args], { timeout: stepMs });
    return (await until(`etcdctl (${this.#label})`, stepMs, attempt, 500)).value.stdout;
  }

  /** Writes a new key, and waits until every running member has it. */
  async write(): Promise<void> {
    const key = `key-${this.#writeCount++}`;
    await this.etcdctl(['put', key, `value of ${key}`]);
    for (const member of this.running) await this.etcdctl(['get', key], [member]);
  }

  async listMembers(
    at: readonly Member[] = this.running,
  ): Promise<{ id: string; name: string; peerUrl: string; isVoter: boolean }[]> {
    const lines = (await this.etcdctl(['member', 'list'], at)).trim().split('\n');
    return lines.map((line) => {
      const [id = '', , name = '', peerUrl = '', , isLearner] = line.split(', ');
      return { id, name, peerUrl, isVoter: isLearner === 'false' };
    });
  }

  async findId(member: Member): Promise<string> {
    const others = this.running.filter((other) => other !== member);
    const find = async () =>
      (await this.listMembers(others)).find(({ peerUrl }) => peerUrl === member.peerUrl)?.id ??
      null;
    return (await until(`the id of ${member.name}`, stepMs, find, 200)).value;
  }

  /** Runs `member add`, and gives the member the settings that it prints. */
  async add(member: Member, ...options: readonly string[]): Promise<void> {
    const output = await this.etcdctl([
      'member',
      'add',
      member.name,
      `--peer-urls=${member.peerUrl}`,
      ...options,
    ]);
    member.flags = {};
    for (const [, name = '', value = ''] of output.matchAll(/^ETCD_(INITIAL\w+)="(.*)"$/gm))
      member.flags[name.toLowerCase().replaceAll('_', '-')] = value;
  }

  async saveSnapshot(from: Member): Promise<string> {
    const file = join(this.#scratch.folder, `${this.#label}.db`);
    await this.etcdctl(['snapshot', 'save', file], [from]);
    return file;
  }

  /** Each restore of a cluster needs a new token, or etcd's members would contact the old cluster. */
  async restore(member: Member, file: string): Promise<void> {
    await this.wipe(member);
    const token = `restored-${this.#writeCount}`;
    member.flags = this.#getInitialFlags(member);
    const flags = {
      ...member.flags,
      name: member.name,
      'data-dir': member.directory,
      'initial-cluster-token': token,
    };
    await run('etcdutl', ['snapshot', 'restore', file, ...toArguments(flags)]);
  }

  #getInitialFlags(member: Member): Flags {
    return {
      'initial-advertise-peer-urls': member.peerUrl,
      'initial-cluster': this.members.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(),
    };
  }
}
