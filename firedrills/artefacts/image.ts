import type { Reporter } from '../support/reporter.ts';
import { expect, until } from '../support/wait.ts';
import type { Machine } from '../systemd/machine.ts';
import { ctr, runcWithoutCgroups, startContainerd } from './containerd.ts';
import { release } from './site.ts';

const bind = (path: string): string => `--mount type=bind,src=${path},dst=${path},options=rbind:rw`;
const runContainer = `${ctr} run --read-only --net-host --cgroup '' --cpu-shares 0 --runc-binary ${runcWithoutCgroups} \\
  ${bind('/var/lib/etcd')} ${bind('/var/backups')}`;

export async function testImage(machine: Machine, reporter: Reporter): Promise<void> {
  const doozer = (words: string): Promise<string> =>
    machine.run(`${ctr} tasks exec --exec-id $RANDOM etcd doozer ${words}`);
  const start = async (): Promise<void> => {
    await machine.run(`systemd-run --quiet --collect --unit etcd ${runContainer} --rm \\
      --env DOOZERD_BACKUP=/var/backups/doozer ${release.image} etcd \\
      etcd --data-dir /var/lib/etcd --listen-peer-urls http://localhost:12380`);
    await until('a healthy node', 20_000, () => doozer('status'), 1000);
  };
  await startContainerd(machine);
  await machine.run(`mkdir /var/lib/etcd /var/backups/doozer
    ${runContainer} --rm ${release.image} init doozer backup init /var/backups/doozer`);
  await start();
  await doozer('put /colour red');
  const revision = await doozer('rev');
  await doozer('put /colour green');
  await until('a healthy backup', 20_000, () => doozer('backup status'), 1000);

  await machine.run(`${ctr} tasks kill etcd`);
  const hasStopped = async () =>
    (await machine.run(`${ctr} containers list --quiet`)) === '' || null;
  await until('the container to exit on SIGTERM', 10_000, hasStopped, 250);
  await start();
  await doozer(`undo /colour --to ${revision.trim()} --yes`);
  const colour = await doozer('get /colour');
  expect(colour === 'red', `undo restores "red", not "${colour}"`);
  reporter.result('the image backs up, restarts and undoes with a read-only root and no URI');
}
