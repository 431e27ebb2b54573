import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { type Scratch, top } from '../support/processes.ts';
import { Program } from '../support/programs.ts';
import { until } from '../support/wait.ts';

export const toUrl = (port = 0): string => `http://127.0.0.1:${port}`;

export async function etcdctl(members: readonly Member[], ...args: string[]): Promise<string> {
  const endpoints = `--endpoints=${members.map(({ clientUrl }) => clientUrl).join()}`;
  const env = { ...process.env, ETCDCTL_API: '3' };
  const command = [endpoints, '--command-timeout=15s', ...args];
  return (await promisify(execFile)('etcdctl', command, { env })).stdout;
}

/** A `doozer-etcd` process with its own data directory. */
export class Member {
  readonly name: string;
  readonly clientUrl: string;
  peerUrl: string;
  /** In hexadecimal, as `etcdctl` prints it. */
  id = '';
  /** The variables that `etcdctl member add` has printed. */
  variables: Record<string, string> = {};
  program: Program | null = null;
  readonly #scratch: Scratch;

  constructor(scratch: Scratch, name: string, clientUrl: string, peerUrl: string) {
    this.#scratch = scratch;
    this.name = name;
    this.clientUrl = clientUrl;
    this.peerUrl = peerUrl;
  }

  start(): void {
    const env = {
      ...process.env,
      ...this.variables,
      ETCD_NAME: this.name,
      ETCD_LISTEN_CLIENT_URLS: this.clientUrl,
      ETCD_ADVERTISE_CLIENT_URLS: this.clientUrl,
      ETCD_LISTEN_PEER_URLS: this.peerUrl,
      ETCD_INITIAL_ADVERTISE_PEER_URLS: this.peerUrl,
    };
    const command = [process.execPath, join(top, 'bin', 'doozer-etcd.js')];
    this.program = new Program(this.#scratch, this.name, command, { env });
  }

  /** Waits until the member lists itself as a started voter, and returns its id there. */
  async waitUntilVoter(): Promise<string> {
    const row = new RegExp(`^(\\w+), started, ${this.name}, ${this.peerUrl}, \\S+, false$`, 'm');
    const findId = async () => row.exec(await etcdctl([this], 'member', 'list'))?.[1] ?? null;
    return (await until(`${this.name} to vote`, 15_000, findId, 200)).value;
  }
}
