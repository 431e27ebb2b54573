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
  isBriefQuery,
  listSurveyFindings,
  programsAreReturning,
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

/** Returns the programs that a query concerns. If it fails, calls `onFailure` and returns none. */
export async function listPrograms(
  client: Client,
  query: ConfigQuery,
  onFailure?: (error: ClusterError) => void,
): Promise<readonly ConfigProgram[]> {
  const { admin } = client;
  const timeoutMs = isBriefQuery(query) ? limits.configBriefCheckMs : query.waitMs + surveyMarginMs;
  try {
    const { programs, unchecked } = await admin.surveyConfig(query, { timeoutMs });
    if (!isBriefQuery(query) || !unchecked.some(({ reason }) => reason === programsAreReturning))
      return programs;
    // With the shortest wait that is not brief, the node waits for its programs to return.
    const waitMs = query.isOffer ? limits.configBriefWaitMs + 1 : 1;
    return await listPrograms(client, { ...query, waitMs }, onFailure);
  } catch (error) {
    if (!(error instanceof ClusterError)) throw error;
    onFailure?.(error);
    return [];
  }
}

/** If `result` has no program, suggests a followed path in the same directory that `path` may be a mistake for. */
export async function suggestFollowedPath(
  client: Client,
  path: string,
  result: ConfigSurvey,
): Promise<string | null> {
  const parent = parentPath(path as Path);
  if (result.programs.length > 0 || parent === null) return null;
  // The list includes the programs that have no time to respond.
  const programs = await listPrograms(client, toStatusQuery([parent], 0, 1));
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
