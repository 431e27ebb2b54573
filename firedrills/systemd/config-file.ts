// Runs the unit from the file of `doozer init`, as docs/operations/configuration.md describes.
import type { Network } from '../support/network.ts';
import type { Reporter } from '../support/reporter.ts';
import { run } from '../support/root.ts';
import { expect, until } from '../support/wait.ts';
import { data, envFile, systemctl } from './deployment.ts';
import { type Machine, packageDirectory } from './machine.ts';
import type { Machines } from './procedures.ts';

const deploy = `${packageDirectory}/docs/operations/deploy`;
/** Stands for the operator's machine. */
const kept = '/mnt/nas/kept';
const store = '/mnt/nas/secure';
const config = '/etc/doozer/doozerd.yaml';

export async function runFromConfigFile(
  machines: Machines,
  network: Network,
  reporter: Reporter,
): Promise<void> {
  const [first, second, third, later] = machines;
  const seeds = [first, second, third];
  const operate = (script: string) => first.run(`. ${kept}/prod.env; ${script}`);
  const waitForMembers = (members: readonly Machine[]) => {
    const expected = members.map(({ address }) => address).join();
    const hasThem = async () => {
      const status = await operate('doozer --json status');
      const found = JSON.parse(status).members.map(({ address }: Machine) => address);
      if (found.sort().join() === expected) return true;
      throw new Error(status);
    };
    return until(`healthy members at ${expected}`, 90_000, hasThem, 1000);
  };

  await Promise.all(machines.map((machine) => machine.boot()));
  await first.run(`
    install -d -m 0700 ${kept} && cd ${kept}
    install -d -o 850 ${store}
    doozer init prod --seed ${seeds.map(({ host }) => host).join()} --backup ${store}`);
  await Promise.all(machines.map(install));
  await systemctl('enable --now', ...seeds);
  await waitForMembers(seeds);
  // A node would silently ignore a cache directory with the wrong owner or mode.
  await first.run('ls /var/cache/doozer/*.v8-code');

  // The second address stands for the bridge of a container runtime.
  const namespace = network.via(3).at(-1) ?? '';
  const bridge = ['172.17.0.1/16', 'dev', 'eth0'];
  run('ip', '-n', namespace, 'address', 'add', ...bridge);
  await systemctl('enable --now', later);
  await waitForMembers(machines);
  run('ip', '-n', namespace, 'address', 'del', ...bridge);
  reporter.log('the file of doozer init: three seeds and a later machine are healthy');

  await operate('doozer put /drill kept');
  const isStored = async () => (await operate(`doozer backup get ${store} /drill`)) === 'kept';
  await until('the backup', 30_000, async () => (await isStored()) || null, 500);
  await Promise.all(machines.map((machine) => machine.destroy()));
  await Promise.all(seeds.map((machine) => machine.boot().then(() => install(machine))));
  await first.run(`doozerd restore --config ${config} --replace --force ${data}`);
  await systemctl('enable --now', ...seeds);
  await waitForMembers(seeds);
  expect((await operate('doozer get /drill')) === 'kept', 'the restored cluster has the write');
  reporter.log('the file of doozer init: restored after a total loss');
}

async function install(machine: Machine): Promise<void> {
  const dropIns = '/etc/systemd/system/doozerd.service.d';
  await machine.run(`
    install -D -m 0600 ${deploy}/doozerd.env ${envFile}
    cp ${deploy}/doozerd.service /etc/systemd/system/
    install -D -m 0600 ${kept}/prod.yaml ${config}
    install -D -m 0644 ${deploy}/config-file.conf ${dropIns}/config-file.conf
    useradd --system --uid 850 doozerd
    printf '[Service]\\nReadWritePaths=/mnt/nas\\n' >${dropIns}/override.conf
    systemctl daemon-reload`);
}
