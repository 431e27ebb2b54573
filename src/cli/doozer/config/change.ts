// Offers a change to the programs, writes it with a guard, and reports who uses it.
import { ClusterError, limits } from '../../../base/index.ts';
import type { ApplyConfigOptions } from '../../../client/index.ts';
import {
  listMistakes,
  listObjections,
  type Objection,
  suggestFollowedPath,
  toStatusQuery,
} from '../../../client/index.ts';
import {
  type Difference,
  formatDifferenceAsJson,
  formatDifferences,
  summariseDifferences,
} from '../../../core/documents/index.ts';
import {
  type Confirmation,
  confirmUse,
  formatFindings,
  formatShare,
  isSilent,
  isUnanimous,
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
  /**
   * Offers the change, writes it and resolves with the new revision. A document passes `offer` to the library's
   * `applyConfig`, and a directory calls `makeOffer`. It is `null` if all is stored already.
   *
   * @throws ERR_REV_MISMATCH, or what the offer's `check` throws.
   */
  readonly write: ((offer: Offer, makeOffer: () => Promise<void>) => Promise<number>) | null;
};

type Offer = Required<Pick<ApplyConfigOptions, 'check' | 'force' | 'waitMs'>>;

/** Prevents a write, after the reason has been printed. */
class Stopped extends Error {
  readonly exitStatus: number;

  constructor(exitStatus: number) {
    super('the change was not written');
    this.exitStatus = exitStatus;
  }
}

/** A change that overrides every response does not wait for them. Its offer only finds the programs that must confirm it. */
const forcedOfferMs = 200;

/** Makes the change that `plan` returns, and starts again if another client writes first. Returns the exit status. */
export async function makeChange(
  context: ConfigContext,
  path: string,
  plan: () => Promise<ConfigChange>,
): Promise<number> {
  // An invalid --wait fails before the plan reads anything.
  const waitMs = getWaitMs(context);
  for (let attempt = 0; attempt < limits.documentWriteAttemptsMax; attempt++) {
    const exitStatus = await attemptChange(context, path, await plan(), waitMs);
    if (exitStatus !== null) return exitStatus;
  }
  throw new CliError(
    `Error: other clients keep changing ${path}, so nothing was written; try again`,
    status.mismatch,
  );
}

/** Returns the exit status, or `null` if another client has written first. */
async function attemptChange(
  context: ConfigContext,
  path: string,
  change: ConfigChange,
  waitMs: number,
): Promise<number | null> {
  const { files, write } = change;
  const client = await context.connect();
  const paths = files.length === 0 ? [path] : files.map((file) => file.path);
  const force = context.lifts('rejected') && context.lifts('silent');
  const survey = (query: ConfigQuery): Promise<ConfigSurvey> =>
    force ? trySurvey(client, query) : client.admin.surveyConfig(query);
  if (write === null) {
    const stored = await survey(toStatusQuery(paths, change.revision, waitMs));
    return reportUnchanged(context, toOutcome(context, path, change, stored), stored);
  }

  const isOfferMoot = force && !context.options.dryRun && getProgramsMin(context) === 0;
  // A brief offer would skip a slow node, and with it the objections of its programs.
  const offerMs = isOfferMoot ? forcedOfferMs : Math.max(waitMs, limits.configBriefWaitMs + 1);
  let offered: ConfigSurvey = { programs: [], unchecked: [] };
  const check = async (responses: ConfigSurvey): Promise<void> => {
    offered = responses;
    const exitStatus = await review(context, toOutcome(context, path, change, offered), offered);
    if (exitStatus !== null) throw new Stopped(exitStatus);
  };
  const makeOffer = async (): Promise<void> =>
    check(await survey({ files, isOffer: true, revision: change.revision, waitMs: offerMs }));
  let revision: number;
  try {
    revision = await write({ check, force, waitMs: offerMs }, makeOffer);
  } catch (error) {
    if (error instanceof Stopped) return error.exitStatus;
    if (error instanceof ClusterError && error.code === 'ERR_REV_MISMATCH') return null;
    throw error;
  }
  // Printed at once, because the user may interrupt the wait.
  if (!context.isJson)
    context.printNotice(
      `doozer: wrote ${path} at revision ${revision}: ${summariseDifferences(change.differences)}`,
    );
  const confirmation = await confirmUse(client, toStatusQuery(paths, revision, waitMs), offered);
  const outcome = { ...toOutcome(context, path, change, offered), revision, isWritten: true };
  return reportUse(context, outcome, confirmation);
}

function toOutcome(
  context: ConfigContext,
  path: string,
  change: ConfigChange,
  { programs }: ConfigSurvey,
): Outcome {
  const ignored = context.lifts('silent') ? programs.filter(isSilent) : [];
  const ignoredIds = new Set(ignored.map(({ id }) => id));
  return { path, change, ignoredIds, revision: change.revision, isWritten: false };
}

const findStanding = (
  context: ConfigContext,
  objections: readonly Objection[],
): Objection | undefined => objections.find(({ doubt }) => !context.lifts(doubt));

/** Returns true, after it has said so, if fewer programs have responded than --min-programs. */
async function reportShortage(
  context: ConfigContext,
  outcome: Outcome,
  result: ConfigSurvey,
): Promise<boolean> {
  const shortage = findShortage(context, result);
  if (shortage === null) return false;
  await printChange(context, outcome, result);
  const near = await suggestFollowedPath(await context.connect(), outcome.path, result);
  context.printNotice(
    `not written: ${shortage}${formatFindings(result)}${near === null ? '' : `\n  ${near}`}`,
  );
  return true;
}

async function reportUnchanged(
  context: ConfigContext,
  outcome: Outcome,
  stored: ConfigSurvey,
): Promise<number> {
  if (await reportShortage(context, outcome, stored)) return status.not;
  const exitStatus = await reportUse(context, outcome, { ...stored, gone: [] });
  return findStanding(context, listObjections(stored)) === undefined ? exitStatus : status.not;
}

/** Returns `null` if the change is to be written, and otherwise the exit status. */
async function review(
  context: ConfigContext,
  outcome: Outcome,
  offered: ConfigSurvey,
): Promise<number | null> {
  const { change, path } = outcome;
  if (await reportShortage(context, outcome, offered)) return status.not;
  const typed = { ...change, path, isPathCertain: context.lifts('new-name') };
  let obstacle = findStanding(context, listObjections(offered));
  if (!change.isEarlierState)
    obstacle ??= findStanding(context, await listMistakes(await context.connect(), typed, offered));
  if (obstacle !== undefined) return refuse(context, outcome, offered, obstacle);
  return context.options.dryRun ? reportDryRun(context, outcome, offered) : null;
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
