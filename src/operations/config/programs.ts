// Checks a change with the programs that follow its files, before and after it is written.
import { ClusterError, formatCount, limits, suggestName } from '../../base/index.ts';
import type { Client } from '../../client/index.ts';
import { baseName, compileGlob, type Path, parentPath } from '../../core/paths/index.ts';
import {
  type ConfigProgram,
  type ConfigQuery,
  type ConfigSurvey,
  findObjection,
  formatPrograms,
  listSurveyFindings,
} from '../../protocol/native/index.ts';
import { directoryPrefix } from '../files/listing.ts';
import { sleep } from '../sleep.ts';

/** Surveys the programs, for a caller that goes on in any case. */
export const trySurvey = (client: Client, query: ConfigQuery): Promise<ConfigSurvey> =>
  client.admin.surveyConfig(query).catch((error: unknown) => {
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

export async function confirmUse(
  client: Client,
  query: ConfigQuery,
  offered: ConfigSurvey,
): Promise<Confirmation> {
  /** A program that has confirmed may exit before the next attempt. */
  const confirmed = new Map<string, ConfigProgram>();
  for (let pausesLeft = reconnectPauses; ; pausesLeft--) {
    // The write has succeeded, which an error would hide.
    const { programs, unchecked } = await trySurvey(client, query);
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

export const isSilent = ({ verdict }: ConfigProgram): boolean => verdict === 'silent';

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

/** A node that is down adds up to 2.5 s to the wait for the programs, and the time in which its own programs move. */
const surveyMarginMs = 3500 + limits.configSilentFailoverMs;

/** Like `surveyConfig`, but returns the error of a survey that fails. */
export const surveyOrError = (
  client: Client,
  query: ConfigQuery,
): Promise<ConfigSurvey | ClusterError> =>
  client.admin
    .surveyConfig(query, { timeoutMs: query.waitMs + surveyMarginMs })
    .catch((error: unknown) => {
      if (error instanceof ClusterError) return error;
      throw error;
    });

/** Returns the programs that follow a path at, above or below `directory`, or none if the survey fails. */
export async function listPrograms(
  client: Client,
  directory: string,
): Promise<readonly ConfigProgram[]> {
  // The list includes the programs that have no time to respond. With no wait at all, it would skip a slow node.
  const survey = await surveyOrError(client, toStatusQuery([directory], 0, 1));
  return survey instanceof ClusterError ? [] : survey.programs;
}

/** If `result` has no program, suggests a followed path in the same directory that `path` may be a mistake for. */
export async function suggestFollowedPath(
  client: Client,
  path: string,
  result: ConfigSurvey,
): Promise<string | null> {
  const parent = parentPath(path as Path);
  if (result.programs.length > 0 || parent === null) return null;
  const programs = await listPrograms(client, parent);
  const toStem = (one: string): string =>
    baseName(one as Path)
      .replace(/(?<=.)\.[^.]*$/, '')
      .toLowerCase();
  const nameStem = baseName(path as Path).replace(/(?<=.)\.[^.]*$/, '');
  // With another ending, the path may match the glob of a call of `configs`.
  const toNearPath = (followed: string): string => {
    if (!followed.includes('*')) return followed;
    const match = `${directoryPrefix(parent)}${nameStem}${followed.slice(followed.lastIndexOf('.'))}`;
    return compileGlob(followed)?.matches(match as Path) ? match : path;
  };
  const siblings = programs
    .map((one) => ({ ...one, path: toNearPath(one.path) }))
    .filter((one) => one.path !== path && parentPath(one.path as Path) === parent);
  const stem = suggestName(
    toStem(path),
    siblings.map((one) => toStem(one.path)),
  );
  const near = siblings.find((one) => toStem(one.path) === stem)?.path;
  if (near === undefined) return null;
  // An existing app2.yaml beside app1.yaml belongs to another program, which is not running.
  if (stem !== toStem(path) && (await client.stat(path)) !== null) return null;
  const followers = formatPrograms(siblings.filter((one) => one.path === near));
  return `did you mean ${near}? It is followed by ${followers}`;
}
