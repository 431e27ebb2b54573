// Checks a change with the programs that follow its files, before and after it is written.
import { setTimeout as sleep } from 'node:timers/promises';
import { ClusterError, formatCount, limits, suggestName } from '../../base/index.ts';
import { baseName, type Path, parentPath } from '../../core/paths/index.ts';
import {
  type ConfigProgram,
  type ConfigQuery,
  type ConfigSurvey,
  findObjection,
  formatPrograms,
  listSurveyFindings,
} from '../../protocol/native/index.ts';
import { getDurationFlag } from '../arguments/durations.ts';
import type { CommandContext } from '../subcommand.ts';
import type { ConfigContext } from './flags.ts';

export const getWaitMs = ({ flags }: ConfigContext): number =>
  Math.ceil(
    getDurationFlag(flags, 'wait', { minMs: 1, maxMs: limits.configSurveyMsMax }) ??
      limits.configSurveyMs,
  );

export const getProgramsMin = ({ flags }: ConfigContext): number => flags['min-programs'] ?? 0;

/** Returns why a survey does not satisfy --min-programs, or `null`. */
export function findShortage(context: ConfigContext, { programs }: ConfigSurvey): string | null {
  const count = programs.filter(({ verdict }) => verdict !== 'silent').length;
  const min = getProgramsMin(context);
  return count < min
    ? `${formatCount(count, 'program')} responded, but --min-programs is ${min}`
    : null;
}

export async function survey(
  { connect }: CommandContext,
  query: ConfigQuery,
): Promise<ConfigSurvey> {
  const { admin } = await connect();
  return admin.surveyConfig(query);
}

/** Like `survey`, for a command that goes on in any case. */
export const trySurvey = (context: CommandContext, query: ConfigQuery): Promise<ConfigSurvey> =>
  survey(context, query).catch((error: unknown) => {
    if (!(error instanceof ClusterError) || (query.isOffer && error.code === 'ERR_ACCESS_DENIED'))
      throw error;
    return { programs: [], unchecked: [{ node: 'of this command', reason: error.message }] };
  });

/** Returns the query for what the programs have made of the files at `paths`, as of `revision`. */
export const toStatusQuery = (
  paths: readonly string[],
  revision: number,
  waitMs: number,
): ConfigQuery => ({
  files: paths.map((path) => ({ path, body: null })),
  isOffer: false,
  revision,
  waitMs,
});

/** A survey after a write. `gone` were there before it, and have disconnected without confirming it. */
export type Confirmation = ConfigSurvey & { readonly gone: readonly ConfigProgram[] };

/** A program that is moving to another node is back within this many pauses. */
const reconnectPauses = 4;
const reconnectPauseMs = 250;

export async function confirm(
  context: CommandContext,
  query: ConfigQuery,
  offered: ConfigSurvey,
): Promise<Confirmation> {
  /** A program that has confirmed may exit before the next attempt. */
  const confirmed = new Map<string, ConfigProgram>();
  for (let pausesLeft = reconnectPauses; ; pausesLeft--) {
    // The write has succeeded, which an error would hide.
    const { programs, unchecked } = await trySurvey(context, query);
    for (const program of programs)
      if (program.verdict === 'accepts') confirmed.set(program.id, program);
    const byId = new Map([
      ...confirmed,
      ...programs.map((program) => [program.id, program] as const),
    ]);
    const gone = offered.programs.filter(({ id }) => !byId.has(id));
    if (gone.length === 0 || pausesLeft === 0 || findObjection({ programs, unchecked }) !== null)
      return { programs: [...byId.values()], unchecked, gone };
    await sleep(reconnectPauseMs);
  }
}

export const hasRejection = ({ programs }: ConfigSurvey): boolean =>
  programs.some(({ verdict }) => verdict === 'rejects');

export const isUnanimous = ({
  gone = [],
  programs,
  unchecked,
}: ConfigSurvey & Partial<Confirmation>): boolean =>
  gone.length + unchecked.length === 0 && programs.every(({ verdict }) => verdict === 'accepts');

export function formatFindings(result: ConfigSurvey & Partial<Confirmation>): string {
  const { gone = [] } = result;
  const lines = listSurveyFindings(result);
  if (gone.length > 0) lines.push(`disconnected before it confirmed (${formatPrograms(gone)})`);
  return lines.map((line) => `\n  ${line}`).join('');
}

/** Returns text such as "2 of 3 programs", which counts those that accept. */
export function formatShare({
  gone = [],
  programs,
  unchecked,
}: ConfigSurvey & Partial<Confirmation>): string {
  const acceptingCount = programs.filter(({ verdict }) => verdict === 'accepts').length;
  const noun = unchecked.length === 0 ? 'program' : 'known program';
  return `${acceptingCount} of ${formatCount(programs.length + gone.length, noun)}`;
}

/** Advice is not worth a long wait. A node that is down adds up to 2.5 s to it. */
const adviceWaitMs = 500;
const adviceTimeoutMs = 4000;

/** Returns the programs that a query concerns, or none if it fails. */
async function surveyForAdvice(context: CommandContext, query: ConfigQuery): Promise<ConfigSurvey> {
  const { admin } = await context.connect();
  try {
    const { programs } = await admin.surveyConfig(query, { timeoutMs: adviceTimeoutMs });
    return { programs, unchecked: [] };
  } catch (error) {
    if (!(error instanceof ClusterError)) throw error;
    return { programs: [], unchecked: [] };
  }
}

/** If `result` has no program, names a followed path in the same directory that `path` may be a mistake for. */
export async function suggestFollowedPath(
  context: CommandContext,
  path: string,
  result: ConfigSurvey,
): Promise<void> {
  const parent = parentPath(path as Path);
  if (result.programs.length > 0 || parent === null) return;
  // The list includes the programs that have no time to respond.
  const { programs } = await surveyForAdvice(context, toStatusQuery([parent], 0, 1));
  const toStem = (one: string): string =>
    baseName(one as Path)
      .replace(/(?<=.)\.[^.]*$/, '')
      .toLowerCase();
  const siblings = programs.filter(
    (one) => one.path !== path && parentPath(one.path as Path) === parent,
  );
  const stem = suggestName(
    toStem(path),
    siblings.map((one) => toStem(one.path)),
  );
  const near = siblings.find((one) => toStem(one.path) === stem)?.path;
  if (near === undefined) return;
  const followers = formatPrograms(siblings.filter((one) => one.path === near));
  context.printNotice(`doozer: warning: did you mean ${near}? It is followed by ${followers}`);
}

/** On a terminal, warns if a program rejects the configuration that includes the files just written. */
export async function warnIfRejected(
  context: CommandContext,
  paths: readonly string[],
): Promise<void> {
  if (context.terminal.isOutputTty === true)
    await warnOfObjection(context, paths, '"doozer config set"');
}

/** Warns if a program rejects the files just written, or does not respond. `checked` is the better command. */
export async function warnOfObjection(
  context: CommandContext,
  paths: readonly string[],
  checked: string,
): Promise<void> {
  if (paths.length === 0) return;
  const { floor } = await context.connect();
  const queried =
    paths.length <= limits.transactionOperationsMax ? paths : [findCommonDirectory(paths)];
  const result = await surveyForAdvice(context, toStatusQuery(queried, floor, adviceWaitMs));
  const objection = findObjection(result);
  if (objection === null) return;
  const advice = hasRejection(result)
    ? ` and may fail at the next start; ${checked} checks before it writes`
    : '; "doozer config status" waits longer';
  context.printNotice(
    `doozer: warning: the change is made, but ${objection}${advice}${formatFindings(result)}`,
  );
}

function findCommonDirectory([first = '/', ...others]: readonly string[]): string {
  let common: string | null = parentPath(first as Path);
  for (const path of others)
    while (common !== null && common !== '/' && !path.startsWith(`${common}/`))
      common = parentPath(common as Path);
  return common ?? '/';
}
