import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Violation } from '../../sim/index.ts';
import { Campaign, type CampaignConfig } from './campaign.ts';
import { check, localRevMs, type RecordedRun } from './history/check.ts';
import { readFinalState } from './history/read-finals.ts';
import { isQuorumSuccess, type Recorder } from './history/recorder.ts';
import type { Scratch } from './processes.ts';
import type { Reporter } from './reporter.ts';

/** A drill that injects faults into a cluster under a recorded load. */
export type CheckedDrill = CampaignConfig & {
  readonly name: string;
  /** Runs before the load starts. */
  readonly before?: (campaign: Campaign) => Promise<void>;
  /**
   * Injects faults until the time is up. It must leave every entry of `nodes` running or `null`.
   */
  readonly faults: (campaign: Campaign) => Promise<void>;
  /** The nodes whose history is read at the end. Defaults to all running nodes. */
  readonly finals?: (campaign: Campaign) => number[];
};

/** Runs a drill, checks its history and prints the results. @throws on a violation. */
export async function runChecked(
  scratch: Scratch,
  reporter: Reporter,
  argv: readonly string[],
  drill: CheckedDrill,
): Promise<void> {
  const campaign = await Campaign.bootstrap(scratch, reporter, argv, drill);
  await drill.before?.(campaign);
  await campaign.startLoad(drill.clients);
  await drill.faults(campaign);
  for (const nodeIndex of campaign.nodeIndexes) await campaign.waitUntilServing(nodeIndex);
  const { recorder, baseline } = campaign;
  const newest = await campaign.finish();
  const nodeIndexes = drill.finals?.(campaign) ?? campaign.nodeIndexes;
  const finals = [];
  for (const nodeIndex of nodeIndexes) {
    finals.push(await readFinalState(campaign.cluster.address(nodeIndex), baseline, newest));
  }
  const recorded = { history: recorder, finals, baseline, newest };
  const violations = [...findViolations(recorded), ...findUnexpectedExits(campaign)];
  const historyFile = join(scratch.folder, 'history.json');
  if (violations.length > 0) {
    const { operations, watches } = recorder;
    writeFileSync(historyFile, JSON.stringify({ operations, watches, finals, violations }));
  }
  printReport(reporter, drill.name, campaign, violations);
  if (violations.length > 0) {
    throw new Error(`${violations.length} violations; the whole history is in ${historyFile}`);
  }
}

function findViolations(recorded: RecordedRun): string[] {
  try {
    check(recorded);
    return [];
  } catch (error) {
    if (!(error instanceof Violation)) throw error;
    return [error.message];
  }
}

const findUnexpectedExits = ({ scratch, expectedExits }: Campaign): string[] =>
  scratch.nodes
    .filter((node) => node.exitedUnexpectedly && !expectedExits.has(node))
    .map((node) => `${node.address}, pid ${node.pid} exited unexpectedly: ${node.tail(5)}`);

function printReport(
  reporter: Reporter,
  name: string,
  campaign: Campaign,
  violations: readonly string[],
): void {
  const { recorder } = campaign;
  const report = summarise(recorder);
  const { operations, unknown, longestOutageMs } = report;
  const faults = Object.values(campaign.faults).reduce((sum, count) => sum + count, 0);
  const row = { drill: name, operations, faults, unknown, longestOutageMs };
  reporter.row = { ...row, violations: violations.length };
  for (const violation of violations) reporter.log(`VIOLATION: ${violation}`);
  const kinds = Object.entries(campaign.faults).map(([kind, count]) => `${count} ${kind}`);
  const lines: [string, string | number][] = [
    ['operations', report.operations],
    ['  succeeded', report.done],
    ['  guard failed', report.mismatches],
    ['  rejected', report.notDone],
    ['  unknown', report.unknown],
    ['events watched', report.events],
    ['faults', `${faults} (${kinds.join(', ')})`],
    ['violations', violations.length],
    ['longest outage', `${report.longestOutageMs} ms`],
  ];
  for (const [what, value] of lines) process.stdout.write(`  ${what.padEnd(30)}${value}\n`);
  const { seconds, seed } = campaign.options;
  const line = { drill: name, seconds, seed, faults: campaign.faults, ...report, violations };
  process.stdout.write(`${JSON.stringify(line)}\n`);
}

function summarise({ operations, watches }: Recorder) {
  const figures = { done: 0, mismatches: 0, notDone: 0, unknown: 0 };
  const times: number[] = [];
  for (const { asked, told, beganMs, tookMs } of operations) {
    if (told === null || told.kind === 'unknown') figures.unknown++;
    else if (told.kind !== 'refused') figures.done++;
    else if (told.code === 'ERR_REV_MISMATCH') figures.mismatches++;
    else figures.notDone++;
    const isByMajority =
      isQuorumSuccess(asked, told) || (told?.kind === 'revision' && tookMs < localRevMs);
    if (isByMajority) times.push(beganMs + tookMs);
  }
  times.sort((a, b) => a - b);
  const gaps = times.map((at, i) => at - (times[i - 1] ?? at));
  return {
    operations: operations.length,
    ...figures,
    events: watches
      .flatMap(({ receivedItems: notes }) => notes)
      .filter(({ kind }) => kind === 'event').length,
    /** The longest period in which no operation that needs a quorum succeeded. */
    longestOutageMs: Math.round(gaps.reduce((most, ms) => Math.max(most, ms), 0)),
  };
}
