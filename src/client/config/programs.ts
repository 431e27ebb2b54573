// Finds the programs that follow a path, for the library, the command line and the web view.
import { ClusterError, limits, suggestName } from '../../base/index.ts';
import { baseName, compileGlob, type Path, parentPath } from '../../core/paths/index.ts';
import {
  type ConfigProgram,
  type ConfigQuery,
  type ConfigSurvey,
  formatPrograms,
} from '../../protocol/native/index.ts';
import type { CallOptions } from '../common/index.ts';

/** The part of a client that these functions use. */
export type Surveyor = {
  readonly admin: { surveyConfig(query: ConfigQuery, options: CallOptions): Promise<ConfigSurvey> };
  stat(path: string): Promise<object | null>;
};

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

/** Returns true if any program rejects the value. */
export const hasRejection = ({ programs }: ConfigSurvey): boolean =>
  programs.some(({ verdict }) => verdict === 'rejects');

/** A node that is down adds up to 2.5 s to the wait for the programs, and the time in which its own programs move. */
const surveyMarginMs = 3500 + limits.configSilentFailoverMs;

/** Like `surveyConfig`, but returns the error of a survey that fails. */
export const surveyOrError = (
  client: Surveyor,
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
  client: Surveyor,
  directory: string,
): Promise<readonly ConfigProgram[]> {
  // The list includes the programs that have no time to respond. With no wait at all, it would skip a slow node.
  const survey = await surveyOrError(client, toStatusQuery([directory], 0, 1));
  return survey instanceof ClusterError ? [] : survey.programs;
}

/** If `result` has no program, suggests a followed path in the same directory that `path` may be a mistake for. */
export async function suggestFollowedPath(
  client: Surveyor,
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
    const match = `${parent === '/' ? '' : parent}/${nameStem}${followed.slice(followed.lastIndexOf('.'))}`;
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
