// Runs one scenario or sequence on both servers, and compares the results.
import { join } from 'node:path';
import { errorMessage, must } from '../../src/base/index.ts';
import { Cluster } from '../support/etcd/cluster.ts';
import { doozerEtcd } from '../support/etcd/member.ts';
import type { Scratch } from '../support/processes.ts';
import { slowMachineFactor } from '../support/wait.ts';
import { type ChooseVictim, examine, formatObservation, type Observation } from './examine.ts';
import { explainWorse, type Outcome } from './known-differences.ts';
import { Operator } from './operator.ts';
import { harmfulToEtcd } from './scenarios/index.ts';
import type { Scenario } from './scenarios/procedures.ts';
import { formatStep, machineNames, type Step } from './sequence.ts';
import {
  chooseCommonVictim,
  compare,
  type Defect,
  harmsMoreData,
  stages,
  verdicts,
} from './verdict.ts';

export const results = [
  ...verdicts,
  'known difference',
  'worse only once',
  'not compared',
] as const;
export type Comparison = { readonly result: (typeof results)[number]; readonly transcript: string };

type Run = { outcomes: Outcome[]; observations: Observation[]; error: string | null };

const commands = { etcd: ['etcd'], doozer: doozerEtcd };
/** The time that a cluster gets to recover at each stage. */
const sequenceSettleMs = 8000;
const scenarioSettleMs = 45_000;

const listDefects = (run: Run): Defect[] => run.observations.flatMap(({ defects }) => defects);

/** A scenario must end without a defect, and in the same state on both servers. */
export async function compareScenario(
  scratch: Scratch,
  name: string,
  scenario: Scenario,
): Promise<Comparison> {
  const [etcd, doozer] = await runOnBoth(scratch, name, async (cluster) => {
    await scenario(cluster, ...cluster.machines);
    await cluster.startAndWait();
    await cluster.write();
    const victim = cluster.enabled[1] ?? cluster.machines[0];
    return examine(cluster, async () => victim.name, scenarioSettleMs);
  });
  const transcript = formatTranscript([], etcd, doozer);
  if (etcd.error !== null) return { result: 'not compared', transcript };
  if (doozer.error !== null || listDefects(doozer).length > 0)
    return { result: 'worse', transcript };
  if (listDefects(etcd).length > 0)
    return { result: harmfulToEtcd.has(name) ? 'better' : 'not compared', transcript };
  const summarise = (run: Run): string => run.observations.map(formatObservation).join('\n');
  return { result: summarise(etcd) === summarise(doozer) ? 'equal' : 'worse', transcript };
}

/** Repeats a failed sequence with longer waits, unless it has harmed data, to rule out slowness. */
export async function compareSequence(
  scratch: Scratch,
  name: string,
  steps: readonly Step[],
): Promise<Comparison> {
  const first = await runSequence(scratch, name, steps, 1);
  if (first.isFinal) return first;
  const second = await runSequence(scratch, join(name, 'again'), steps, slowMachineFactor);
  return {
    result:
      first.result === 'worse' && !isFailure(second.result) ? 'worse only once' : second.result,
    transcript: `${first.transcript}\n  again, with longer waits:\n${second.transcript}`,
  };
}

export const isFailure = (result: Comparison['result']): boolean =>
  result === 'worse' || result === 'not compared';

async function runSequence(
  scratch: Scratch,
  name: string,
  steps: readonly Step[],
  patience: number,
): Promise<Comparison & { isFinal: boolean }> {
  const [etcd, doozer] = await runOnBoth(scratch, name, async (cluster, outcomes, chooseVictim) => {
    await cluster.startAndWait(...cluster.founders);
    await cluster.write();
    for (const member of cluster.founders) member.voterId = await cluster.findId(member);
    const operator = new Operator(cluster, patience);
    for (const step of steps) outcomes.push(await operator.perform(step));
    const observations = await examine(cluster, chooseVictim, sequenceSettleMs * patience);
    // Wrong data counts even if the cluster has recovered since.
    const lost = Array.from(
      operator.lostKeys,
      (subject): Defect => ({ stage: 'after the steps', kind: 'lost', subject }),
    );
    return observations.map((each, i) =>
      i === 0 ? { ...each, defects: [...each.defects, ...lost] } : each,
    );
  });
  const transcript = formatTranscript(steps, etcd, doozer);
  if (etcd.error !== null) return { result: 'not compared', transcript, isFinal: false };
  const defects = [listDefects(etcd), listDefects(doozer)] as const;
  const result = doozer.error === null ? compare(...defects) : 'worse';
  if (result === 'worse' && doozer.error === null) {
    const compared = steps.map(({ action, machine }, i) => ({
      action,
      member: machineNames.charAt(machine),
      etcd: must(etcd.outcomes[i], 'etcd ran every step'),
      doozer: must(doozer.outcomes[i], 'doozer ran every step'),
    }));
    const cause = explainWorse(compared, ...defects);
    if (cause !== null)
      return {
        result: 'known difference',
        transcript: `${transcript}\n    cause: ${cause}`,
        isFinal: true,
      };
  }
  return { result, transcript, isFinal: result !== 'worse' || harmsMoreData(...defects) };
}

function runOnBoth(
  scratch: Scratch,
  name: string,
  act: (
    cluster: Cluster,
    outcomes: Outcome[],
    chooseVictim: ChooseVictim,
  ) => Promise<Observation[]>,
): Promise<[Run, Run]> {
  const serving = { etcd: createReport(), doozer: createReport() };
  const runOn = async (server: keyof typeof commands): Promise<Run> => {
    const cluster = await Cluster.plan(scratch, join(name, server), commands[server]);
    const outcomes: Outcome[] = [];
    const chooseVictim: ChooseVictim = async (names) => {
      serving[server].resolve(names);
      return chooseCommonVictim(await serving.etcd.promise, await serving.doozer.promise);
    };
    try {
      return { outcomes, observations: await act(cluster, outcomes, chooseVictim), error: null };
    } catch (error) {
      return { outcomes, observations: [], error: errorMessage(error) };
    } finally {
      serving[server].resolve([]);
      await cluster.close();
    }
  };
  return Promise.all([runOn('etcd'), runOn('doozer')]);
}

/** The members that serve in one run, for which the other run waits. */
const createReport = () => Promise.withResolvers<readonly string[]>();

function formatTranscript(steps: readonly Step[], etcd: Run, doozer: Run): string {
  const formatRow = (title: string, select: (run: Run) => string | undefined): string => {
    const [left = 'not reached', right = 'not reached'] = [select(etcd), select(doozer)];
    const head = `    ${title.padEnd(22)}`;
    return left === right
      ? `${head}both:   ${left}`
      : `${head}etcd:   ${left}\n${' '.repeat(head.length)}doozer: ${right}`;
  };
  const rows = steps.map((step, i) =>
    formatRow(formatStep(step), (run) => run.outcomes[i]?.summary),
  );
  if (etcd.error !== null || doozer.error !== null)
    rows.push(formatRow('error', (run) => run.error ?? 'none'));
  for (const [i, stage] of stages.entries())
    rows.push(formatRow(stage, (run) => run.observations.map(formatObservation)[i]));
  if (steps.length > 0) rows.push(`    replay: --steps '${steps.map(formatStep).join(', ')}'`);
  return rows.join('\n');
}
