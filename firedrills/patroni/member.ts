import { execFile } from 'node:child_process';
import {
  chmodSync,
  chownSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { CannotRun } from '../support/cannot-run.ts';
import { freePorts, type Scratch } from '../support/processes.ts';
import { findProgram, Program } from '../support/programs.ts';
import { hasExited, run } from '../support/root.ts';
import { until } from '../support/wait.ts';

const packages = "Debian's patroni, python3-etcd and postgresql";
/** The lease of the leader key. This is the shortest that current versions of Patroni accept. */
export const ttlSeconds = 20;

export type Installation = {
  readonly patroni: string;
  readonly postgresBin: string;
  /** PostgreSQL refuses to run as root. */
  readonly user: { readonly uid: number; readonly gid: number } | null;
};

/** @throws CannotRun if a package is missing. */
export function findInstallation(): Installation {
  const patroni = findProgram('patroni', packages);
  // Debian does not put the server's programs on PATH.
  const versions = '/usr/lib/postgresql';
  const postgresBin = (existsSync(versions) ? readdirSync(versions) : [])
    .map((version) => join(versions, version, 'bin'))
    .find((directory) => existsSync(join(directory, 'initdb')));
  if (postgresBin === undefined) throw new CannotRun(`needs initdb: install ${packages}`);
  const id = (flag: string): number => Number(run('id', flag, 'postgres'));
  const user = process.getuid?.() === 0 ? { uid: id('-u'), gid: id('-g') } : null;
  return { patroni, postgresBin, user };
}

/** One Patroni process and its PostgreSQL server. */
export class Member {
  readonly name: string;
  readonly #scratch: Scratch;
  readonly #installation: Installation;
  readonly #directory: string;
  #restAddress = '';
  #port = 0;
  #program: Program | null = null;

  constructor(scratch: Scratch, installation: Installation, name: string) {
    this.name = name;
    this.#scratch = scratch;
    this.#installation = installation;
    this.#directory = join(scratch.folder, name);
    mkdirSync(this.#directory);
    const { user } = installation;
    if (user !== null) {
      chmodSync(scratch.folder, 0o711);
      chownSync(this.#directory, user.uid, user.gid);
    }
    scratch.atEnd(() => this.kill());
  }

  get #configFile(): string {
    return join(this.#directory, 'patroni.yml');
  }

  async configure(endpoints: readonly string[]): Promise<void> {
    const [restPort, port = 0] = await freePorts(2);
    this.#restAddress = `127.0.0.1:${restPort}`;
    this.#port = port;
    const config = {
      scope: 'drill',
      name: this.name,
      etcd3: { hosts: endpoints },
      restapi: { listen: this.#restAddress, connect_address: this.#restAddress },
      watchdog: { mode: 'off' },
      bootstrap: {
        dcs: { ttl: ttlSeconds, loop_wait: 2, retry_timeout: 9 },
        initdb: ['no-sync', { auth: 'trust' }, { locale: 'C' }],
      },
      postgresql: {
        listen: `127.0.0.1:${port}`,
        connect_address: `127.0.0.1:${port}`,
        bin_dir: this.#installation.postgresBin,
        data_dir: join(this.#directory, 'data'),
        pgpass: join(this.#directory, 'pgpass'),
        authentication: {
          superuser: { username: 'postgres' },
          replication: { username: 'replicator' },
        },
        basebackup: { checkpoint: 'fast' },
        parameters: { unix_socket_directories: '', fsync: 'off', shared_buffers: '16MB' },
      },
    };
    // JSON is valid YAML.
    writeFileSync(this.#configFile, JSON.stringify(config, null, 2));
  }

  start(): void {
    const { patroni, user } = this.#installation;
    const env = { PATH: '/usr/bin:/bin', HOME: this.#directory };
    const options = { cwd: this.#directory, env, ...user };
    this.#program = new Program(this.#scratch, this.name, [patroni, this.#configFile], options);
  }

  get log(): string {
    return this.#program?.output ?? '';
  }

  /** Stops Patroni and PostgreSQL at once, without releasing the leader key. */
  async kill(): Promise<void> {
    await this.#program?.stop('SIGKILL');
    const pidFile = join(this.#directory, 'data', 'postmaster.pid');
    const pid = existsSync(pidFile) ? Number.parseInt(readFileSync(pidFile, 'utf8'), 10) : 0;
    if (!(pid > 0) || hasExited(pid)) return;
    // An immediate shutdown, which also ends the server's child processes.
    process.kill(pid, 'SIGQUIT');
    await until('PostgreSQL to exit', 10_000, () => (existsSync(pidFile) ? null : true));
  }

  /** Returns true if Patroni's health check for this role passes, as a load balancer would test it. */
  async is(role: 'primary' | 'replica'): Promise<boolean> {
    return (await fetch(`http://${this.#restAddress}/${role}`)).ok;
  }

  async switchOverTo(candidate: Member): Promise<void> {
    const body = JSON.stringify({ leader: this.name, candidate: candidate.name });
    const response = await fetch(`http://${this.#restAddress}/switchover`, {
      method: 'POST',
      body,
    });
    if (!response.ok) throw new Error(`The switchover failed: ${await response.text()}`);
  }

  async query(sql: string): Promise<string> {
    const psql = join(this.#installation.postgresBin, 'psql');
    const server = `host=127.0.0.1 port=${this.#port} user=postgres dbname=postgres`;
    return (await promisify(execFile)(psql, ['-XAtc', sql, server])).stdout.trim();
  }
}
