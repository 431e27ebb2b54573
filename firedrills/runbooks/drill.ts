import { join } from 'node:path';
import { createPrng, errorMessage, must } from '../../src/base/index.ts';
import type { Drill } from '../run.ts';
import { parseIntegerOptions } from '../support/options.ts';
import { type Scratch, top } from '../support/processes.ts';
import { findProgram } from '../support/programs.ts';
import { expect } from '../support/wait.ts';
import { Cluster, type Member } from './cluster.ts';
import { procedures } from './procedures.ts';

/** A procedure, and the index of the member that it starts with. */
type Step = { readonly name: string; readonly first: number };

const doozerCommand = [process.execPath, join(top, 'bin', 'doozer-etcd.js')];
const stepsPerSequence = 3;

export const drill: Drill = async (scratch, reporter, argv) => {
  for (const name of ['etcd', 'etcdctl', 'etcdutl']) findProgram(name, 'etcd 3.5');
  const { rounds, seed } = parseIntegerOptions(argv, { rounds: 0, seed: 1 });
  reporter.seed = seed;
  const scenarios =
    rounds === 0
      ? Object.keys(procedures).map((name) => [{ name, first: 0 }])
      : Array.from({ length: rounds }, (_, i) => chooseSequence(seed + i));
  const failures: string[] = [];
  for (const [i, steps] of scenarios.entries()) {
    const title = `${i}: ${steps.map(({ name }) => name).join(', ')}`;
    const [etcd, doozer] = await Promise.allSettled([
      runScenario(scratch, `${i}-etcd`, ['etcd'], steps),
      runScenario(scratch, `${i}-doozer`, doozerCommand, steps),
    ]);
    if (doozer.status === 'rejected') failures.push(`${title}: ${errorMessage(doozer.reason)}`);
    else if (etcd.status === 'rejected') {
      const text = `${title}: not compared, because etcd failed: ${errorMessage(etcd.reason)}`;
      if (rounds === 0) failures.push(text);
      else reporter.result(text);
    } else if (etcd.value === doozer.value) reporter.result(`${title}: as on etcd`);
    else failures.push(`${title}: etcd has\n${etcd.value}\nbut doozer has\n${doozer.value}`);
  }
  expect(failures.length === 0, `every scenario ends as on etcd\n${failures.join('\n')}`);
};

function chooseSequence(seed: number): Step[] {
  const prng = createPrng(seed);
  const names = Object.keys(procedures);
  return Array.from({ length: stepsPerSequence }, () => ({
    name: names[prng.below(names.length)] ?? '',
    first: prng.below(3),
  }));
}

/** Returns the cluster's state after the steps, after the loss of a member, and after a full restart. */
async function runScenario(
  scratch: Scratch,
  label: string,
  command: readonly string[],
  steps: readonly Step[],
): Promise<string> {
  const cluster = await Cluster.plan(scratch, label, command);
  const { members } = cluster;
  const at = (i: number): Member => must(members[i % members.length], 'the index is in range');
  try {
    await cluster.startAndWait(...members);
    for (const { first, name } of steps) {
      await cluster.write();
      await must(procedures[name], 'a step names a procedure')(
        cluster,
        at(first),
        at(first + 1),
        at(first + 2),
      );
      await cluster.waitUntilHealthy();
    }
    const states = [await describe(cluster)];
    await cluster.kill(at(1));
    states.push(await describe(cluster));
    await cluster.kill(...members);
    await cluster.startAndWait(...members);
    return [...states, await describe(cluster)].join('\n');
  } finally {
    await cluster.kill(...members);
  }
}

async function describe(cluster: Cluster): Promise<string> {
  await cluster.write();
  const lines: string[] = [];
  for (const member of cluster.running) {
    for (const path of ['/health', '/livez', '/readyz'])
      await cluster.waitFor(`${path} of ${member.name}`, () => cluster.passesProbe(member, path));
    const data = await cluster.etcdctl(['get', '--prefix', ''], [member]);
    const listed = (await cluster.listMembers([member])).map(({ isVoter, name, peerUrl }) => {
      const owner = cluster.members.find((other) => other.peerUrl === peerUrl)?.name ?? peerUrl;
      return `${isVoter ? 'voter' : 'learner'} ${name} at ${owner}`;
    });
    lines.push(JSON.stringify({ member: member.name, listed: listed.sort(), data }));
  }
  return lines.join('\n');
}
