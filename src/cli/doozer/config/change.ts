// Offers a change to the programs, writes it with a guard, and reports who uses it.
import { ClusterError, limits } from '../../../base/index.ts';
import {
  type Difference,
  formatDifferenceAsJson,
  formatDifferences,
  summariseDifferences,
} from '../../../core/documents/index.ts';
import { listMistakes, listObjections, type Objection } from '../../../operations/config/doubts.ts';
import {
  type Confirmation,
  confirmUse,
  formatFindings,
  formatShare,
  isSilent,
  isUnanimous,
  suggestFollowedPath,
  toStatusQuery,
  trySurvey,
} from '../../../operations/config/programs.ts';
import {
  type ConfigQuery,
  type ConfigSurvey,
  describeUnread,
} from '../../../protocol/native/index.ts';
import { writeBuffered } from '../../kit/output/buffered-output.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import type { CommandContext } from '../subcommand.ts';
import type { ConfigContext } from './options.ts';
import { findShortage, getProgramsMin, getWaitMs } from './requirements.ts';

export type ConfigChange = {
  /** What the programs are offered. */
  readonly files: ConfigQuery['files'];
  /** The revision of the state that the change is based on. */
  readonly revision: number;
  readonly differences: readonly Difference[];
  readonly warnings: readonly string[];
  /** Signs of a typing error. They stop the change, unless a program can tell which settings it reads. */
  readonly doubts?: readonly Objection[] | undefined;
  /** True for a rollback, whose names are not typed. */
  readonly isEarlierState?: boolean;
  /** Resolves with the new revision. It is `null` if all is stored already. @throws ERR_REV_MISMATCH */
  readonly write: (() => Promise<number>) | null;
};

/** A change that overrides every response does not wait for them. Its offer only finds the programs that must confirm it. */
const forcedOfferMs = 200;

/** Makes the change that `plan` returns, and starts again if another client writes first. Returns the exit status. */
export async function makeChange(
  context: ConfigContext,
  path: string,
  plan: () => Promise<ConfigChange>,
): Promise<number> {
  const waitMs = getWaitMs(context);
  const overridesPrograms = context.lifts('rejected') && context.lifts('silent');
  const isOfferMoot = overridesPrograms && !context.options.dryRun && getProgramsMin(context) === 0;
  // A brief offer would skip a slow node, and with it the objections of its programs.
  const offerMs = isOfferMoot ? forcedOfferMs : Math.max(waitMs, limits.configBriefWaitMs + 1);
  for (let attempt = 0; attempt < limits.documentWriteAttemptsMax; attempt++) {
    const change = await plan();
    const { files, write } = change;
    const paths = files.length === 0 ? [path] : files.map((file) => file.path);
    const client = await context.connect();
    const query =
      write === null
        ? toStatusQuery(paths, change.revision, waitMs)
        : { files, isOffer: true, revision: change.revision, waitMs: offerMs };
    const offered = await (overridesPrograms
      ? trySurvey(client, query)
      : client.admin.surveyConfig(query));
    const ignored = context.lifts('silent') ? offered.programs.filter(isSilent) : [];
    const ignoredIds = new Set(ignored.map(({ id }) => id));
    const outcome = { path, change, ignoredIds, revision: change.revision, isWritten: false };
    const shortage = findShortage(context, offered);
    if (shortage !== null) {
      await printChange(context, outcome, offered);
      const near = await suggestFollowedPath(client, path, offered);
      context.printNotice(
        `not written: ${shortage}${formatFindings(offered)}${near === null ? '' : `\n  ${near}`}`,
      );
      return status.not;
    }
    const stands = ({ doubt }: Objection): boolean => !context.lifts(doubt);
    const objection = listObjections(offered).find(stands);
    if (write === null) {
      const exitStatus = await reportUse(context, outcome, { ...offered, gone: [] });
      return objection === undefined ? exitStatus : status.not;
    }
    const typed = { ...change, path, isPathCertain: context.lifts('new-name') };
    const obstacle =
      objection ??
      (change.isEarlierState ? [] : await listMistakes(client, typed, offered)).find(stands);
    if (obstacle !== undefined) return refuse(context, outcome, offered, obstacle);
    if (context.options.dryRun) return reportDryRun(context, outcome, offered);
    const revision = await write().catch((error: unknown) => {
      if (error instanceof ClusterError && error.code === 'ERR_REV_MISMATCH') return null;
      throw error;
    });
    if (revision === null) continue;
    // Printed at once, because the user may interrupt the wait.
    if (!context.isJson)
      context.printNotice(
        `doozer: wrote ${path} at revision ${revision}: ${summariseDifferences(change.differences)}`,
      );
    const confirmation = await confirmUse(client, toStatusQuery(paths, revision, waitMs), offered);
    return reportUse(context, { ...outcome, revision, isWritten: true }, confirmation);
  }
  throw new CliError(
    `Error: other clients keep changing ${path}, so nothing was written; try again`,
    status.mismatch,
  );
}

type Outcome = {
  readonly path: string;
  readonly change: ConfigChange;
  /** The programs that were silent before the write, and need not confirm it. */
  readonly ignoredIds: ReadonlySet<string>;
  readonly revision: number;
  readonly isWritten: boolean;
};

const listUnreadWarnings = (
  path: string,
  { differences }: ConfigChange,
  result: ConfigSurvey,
): string[] =>
  describeUnread(
    result,
    path,
    differences
      .filter(({ value }) => value !== null)
      .map(({ previous, setting }) => ({ setting, isNew: previous === null })),
  );

/** Prints the warnings and the changed settings or, with --json, the whole result. */
async function printChange(
  { isJson, printNotice, terminal }: CommandContext,
  { change: { differences, warnings }, isWritten, path, revision }: Outcome,
  { gone = [], programs, unchecked }: ConfigSurvey & Partial<Confirmation>,
): Promise<void> {
  for (const warning of warnings) printNotice(`doozer: warning: ${warning}`);
  if (!isJson)
    return void (await writeBuffered(
      terminal,
      formatDifferences(differences).map((line) => `${line}\n`),
    ));
  const all = [
    ...programs,
    ...gone.map((program) => ({ ...program, verdict: 'gone', problem: null })),
  ];
  const head = JSON.stringify({ path, revision, written: isWritten, programs: all, unchecked });
  await terminal.write(
    `${head.slice(0, -1)},"changes":[${differences.map(formatDifferenceAsJson).join(',')}]}\n`,
  );
}

async function refuse(
  context: CommandContext,
  outcome: Outcome,
  offered: ConfigSurvey,
  { doubt, reason }: Objection,
): Promise<number> {
  await printChange(context, outcome, offered);
  context.printNotice(
    `not written: ${reason}${formatFindings(offered)}\nTo write it anyway, add ${context.optionFor(doubt)}`,
  );
  return status.not;
}

const describeNoPrograms = (path: string, { unchecked }: ConfigSurvey): string =>
  `no ${unchecked.length === 0 ? '' : 'known '}program follows ${path}`;

async function reportDryRun(
  context: CommandContext,
  outcome: Outcome,
  offered: ConfigSurvey,
): Promise<number> {
  await printChange(context, outcome, offered);
  context.printNotice(
    `doozer: dry run, so nothing was written: ${summariseDifferences(outcome.change.differences)}`,
  );
  const line =
    offered.programs.length === 0
      ? `${describeNoPrograms(outcome.path, offered)}, so no schema has checked it`
      : `it is accepted by ${formatShare(offered)}`;
  return conclude(context, outcome, line, offered);
}

async function reportUse(
  context: CommandContext,
  outcome: Outcome,
  result: Confirmation,
): Promise<number> {
  const { isWritten, path, revision } = outcome;
  await printChange(context, outcome, result);
  if (!isWritten) context.printNotice(`doozer: ${path} is unchanged`);
  const isSuperseded = result.programs.some(
    (program) => program.verdict === 'accepts' && program.revision > revision,
  );
  const line =
    result.programs.length + result.gone.length === 0
      ? `${describeNoPrograms(path, result)}, so no schema has checked it`
      : `revision ${revision}${isSuperseded ? ' or a later one' : ''} is in use by ${formatShare(result)}`;
  return conclude(context, outcome, line, result);
}

async function conclude(
  context: CommandContext,
  { change, ignoredIds, path }: Outcome,
  line: string,
  result: ConfigSurvey & Partial<Confirmation>,
): Promise<number> {
  if (!context.isJson) await context.terminal.write(`${line}${formatFindings(result)}\n`);
  for (const warning of listUnreadWarnings(path, change, result))
    context.printNotice(`doozer: warning: ${warning}`);
  const { gone = [], programs, unchecked } = result;
  const counted = {
    programs: programs.filter((one) => !(isSilent(one) && ignoredIds.has(one.id))),
    gone: gone.filter(({ id }) => !ignoredIds.has(id)),
    unchecked,
  };
  return isUnanimous(counted) ? status.done : status.unconfirmed;
}
