import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Drill } from '../run.ts';
import { Network } from '../support/network.ts';
import { type DrillPlan, standardTimeoutMs } from '../support/plan.ts';
import type { Scratch } from '../support/processes.ts';
import { nowMs } from '../support/wait.ts';
import { runFromConfigFile } from './config-file.ts';
import { Deployment } from './deployment.ts';
import { Machine, prepareImage } from './machine.ts';
import { type Machines, withBackup, withoutBackup } from './procedures.ts';

export const drillPlan: DrillPlan = {
  needs: ['root', 'ip', 'systemd-nspawn'],
  inAll: 'omitted',
  timeoutMs: standardTimeoutMs,
};

export const drill: Drill = async (scratch, reporter) => {
  const network = Network.make(4);
  scratch.atEnd(async () => network.remove());
  const nas = join(scratch.folder, 'nas');
  mkdirSync(nas);
  const deps = { scratch, network, image: await prepareImage(scratch), nas };
  const create = (index: number): Machine => new Machine(deps, index);
  const machines: Machines = [create(0), create(1), create(2), create(3)];

  try {
    await runFromConfigFile(machines, network, reporter);
    for (const procedures of [withoutBackup, withBackup]) {
      const cluster = new Deployment(machines.slice(0, 3), procedures === withBackup);
      await cluster.provision(machines);
      for (const [name, procedure] of Object.entries(procedures)) {
        const startMs = nowMs();
        await procedure(cluster, machines);
        await cluster.verify();
        reporter.log(`${name}: healthy after ${Math.round(nowMs() - startMs)} ms`);
      }
    }
  } catch (error) {
    await saveJournals(scratch, machines);
    throw error;
  }
};

async function saveJournals(scratch: Scratch, machines: Machines): Promise<void> {
  for (const machine of machines) {
    const { stdout } = await machine.try('journalctl --unit doozerd --output cat');
    writeFileSync(join(scratch.folder, `journal-${machine.host}.log`), stdout);
  }
}
