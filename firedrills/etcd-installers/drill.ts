import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { findOrInstallKubernetes } from '../kubernetes/programs.ts';
import type { Drill } from '../run.ts';
import { CannotRun } from '../support/cannot-run.ts';
import { Network } from '../support/network.ts';
import { type DrillPlan, standardTimeoutMs } from '../support/plan.ts';
import { Program } from '../support/programs.ts';
import { Machine, packageDirectory, prepareImage } from '../systemd/machine.ts';
import { runDebianUnit } from './debian.ts';
import { runKubeadmManifests } from './kubeadm.ts';
import { type Members, runOnAll } from './members.ts';

export const drillPlan: DrillPlan = {
  needs: ['root', 'ip', 'systemd-nspawn'],
  inAll: 'omitted',
  timeoutMs: standardTimeoutMs,
};

const download = `
  apt-get download etcd-server etcd-client
  for file in *.deb; do dpkg -x $file debian; done
  mkdir bin
  cp debian/usr/bin/etcd?tl bin
  for name in kubeadm kubectl kube-apiserver; do cp "$(command -v $name)" bin; done`;

export const drill: Drill = async (scratch, reporter) => {
  const network = Network.make(3);
  scratch.atEnd(async () => network.remove());
  const nas = join(scratch.folder, 'nas');
  mkdirSync(nas);
  const env = { ...process.env, PATH: findOrInstallKubernetes(reporter) };
  const program = new Program(scratch, 'download', ['sh', '-ec', download], { cwd: nas, env });
  if ((await program.ended) !== 0)
    throw new CannotRun(`cannot get the programs: ${program.output}`);

  const deps = { scratch, network, image: await prepareImage(scratch), nas };
  const members: Members = [new Machine(deps, 0), new Machine(deps, 1), new Machine(deps, 2)];
  for (const machine of members) await machine.boot();
  await runOnAll(
    members,
    () =>
      `ln -s /mnt/nas/bin/* /usr/bin; ln -s ${packageDirectory}/bin/doozer-etcd.js /usr/bin/etcd`,
  );
  try {
    await runDebianUnit(members, reporter);
    await runKubeadmManifests(members, reporter);
  } catch (error) {
    for (const machine of members) {
      const { stdout } = await machine.try('journalctl --output cat --lines 500');
      writeFileSync(join(scratch.folder, `journal-${machine.host}.log`), stdout);
    }
    throw error;
  }
};
