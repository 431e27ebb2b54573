import { randomBytes } from 'node:crypto';
import { expect, until } from '../support/wait.ts';
import { type Machine, packageDirectory } from './machine.ts';

export const data = '/var/lib/doozer/data';
export const store = '/mnt/nas/doozer';
export const key = '--backup-key /etc/doozer/backup.key';
export const envFile = '/etc/doozer/doozerd.env';
/** Runs a command as root with the node's settings, as docs/operations/recovery.md shows. */
export const withSettings = `systemd-run --quiet --pipe --wait -p EnvironmentFile=${envFile}`;
export const memberTimeoutSeconds = 10;

const deploy = `${packageDirectory}/docs/operations/deploy`;

/** A cluster that runs from the shipped unit and environment file. */
export class Deployment {
  readonly #secret = randomBytes(24).toString('hex');
  readonly #backupKey = randomBytes(32).toString('base64');
  readonly #hasBackup: boolean;
  /** The machines in `DOOZERD_SEED`, and the ones that `verify` expects to vote. */
  voters: readonly Machine[];
  /** The value of the last write that `verify` made. */
  written = '';

  constructor(voters: readonly Machine[], hasBackup: boolean) {
    this.voters = voters;
    this.#hasBackup = hasBackup;
  }

  /** Replaces the machines with new ones, on which the service is installed but not started. */
  async provision(machines: readonly Machine[]): Promise<void> {
    await Promise.all(machines.map((machine) => machine.destroy()));
    await Promise.all(
      machines.map(async (machine) => {
        await machine.boot();
        await this.#install(machine);
      }),
    );
  }

  async #install(machine: Machine): Promise<void> {
    await machine.run(`
      install -D -m 0600 ${deploy}/doozerd.env ${envFile}
      cp ${deploy}/doozerd.service /etc/systemd/system/
      sed -i -e 's/^DOOZERD_LISTEN=.*/DOOZERD_LISTEN=${machine.address}/' \\
        -e 's/^DOOZERD_SEED=.*/DOOZERD_SEED=${this.voters.map(({ host }) => host).join()}/' \\
        -e 's/^DOOZERD_SECRET=/DOOZERD_SECRET=${this.#secret}/' ${envFile}
      echo DOOZERD_MEMBER_TIMEOUT=${memberTimeoutSeconds} >>${envFile}`);
    if (this.#hasBackup) {
      await machine.run(`
        useradd --system --uid 850 doozerd
        (umask 077; echo ${this.#backupKey} >/etc/doozer/backup.key)
        echo DOOZERD_BACKUP=${store} >>${envFile}
        echo DOOZERD_RESTORE_WAIT=3s >>${envFile}
        sed -i '/backup.key/s/^#//' /etc/systemd/system/doozerd.service
        mkdir /etc/systemd/system/doozerd.service.d
        printf '[Service]\\nReadWritePaths=/mnt/nas\\n' >/etc/systemd/system/doozerd.service.d/override.conf`);
    }
    await machine.run('systemctl daemon-reload');
  }

  /** Runs a script on the first voter, with `DOOZER_URI` set. */
  run(script: string, machine = this.voters[0]): Promise<string> {
    if (machine === undefined) throw new Error('the cluster has no voters');
    const addresses = this.voters.map(({ host }) => `ca=${host}`).join('&');
    return machine.run(`export DOOZER_URI='doozer:?${addresses}&sk=${this.#secret}'; ${script}`);
  }

  async members(): Promise<{ node: string; address: string; part: string; slot: string }[]> {
    return JSON.parse(await this.run('doozer --json status || true')).members;
  }

  async member(machine: Machine): Promise<{ node: string; part: string; slot: string }> {
    const found = (await this.members()).find(({ address }) => address === machine.address);
    if (found === undefined) throw new Error(`${machine.address} is not a member`);
    return found;
  }

  /**
   * Verifies that the voters are healthy and have the last write, and that the service owns all
   * its files. Then writes once more.
   */
  async verify(): Promise<void> {
    const expected = this.voters.map(({ address }) => address).sort();
    const isHealthy = async () => {
      const status = await this.run('doozer --json status');
      const voters: string[] = JSON.parse(status)
        .members.filter(({ part }: { part: string }) => part === 'voter' || part === 'leader')
        .map(({ address }: { address: string }) => address);
      if (voters.sort().join() === expected.join()) return true;
      throw new Error(status);
    };
    await until(`healthy voters at ${expected.join(', ')}`, 40_000, isHealthy, 1000);
    const stored = await this.run('doozer get /drill || true');
    expect(stored === this.written, `/drill is "${this.written}", not "${stored}"`);
    this.written += 'x';
    await this.run(`doozer put /drill ${this.written}`);
    if (this.#hasBackup) {
      const isStored = async () =>
        (await this.run(`doozer backup get ${key} ${store} /drill`)) === this.written || null;
      await until('the write to reach the backup', 20_000, isStored, 500);
    }
    const directories = `/var/lib/doozer/ ${this.#hasBackup ? store : ''}`;
    for (const machine of this.voters) {
      const others = await machine.run(
        `find ${directories} -ignore_readdir_race ! -uid $(stat -Lc %u /var/lib/doozer)`,
      );
      expect(others === '', `the service on ${machine.host} owns ${others}`);
    }
  }
}

export async function systemctl(verb: string, ...machines: readonly Machine[]): Promise<void> {
  await Promise.all(machines.map((machine) => machine.run(`systemctl ${verb} doozerd`)));
}
