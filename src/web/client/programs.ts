// Asks the programs that follow a file, with the checks of the command line.
import { limits } from '../../base/index.ts';
import { listMistakes, listObjections, toStatusQuery } from '../../client/index.ts';
import { compareDocuments, formatOfDocument } from '../../core/documents/index.ts';
import { checkRemoval, checkWrite, type Finding } from '../../operations/config/write-check.ts';
import { type DoubtName, doubts } from '../../operations/doubts.ts';
import { directoryPrefix } from '../../operations/files/listing.ts';
import { findPrograms } from '../../operations/locks/lock-programs.ts';
import {
  type ConfigSurvey,
  findObjection,
  listSurveyFindings,
} from '../../protocol/native/index.ts';
import { withReader } from './connection.ts';
import { type ProgramReport, toProgramReport } from './program-report.ts';

/** Why a change was not made. */
export type Objection = {
  readonly summary: string;
  readonly details: readonly string[];
  /** What the user accepts by going ahead. */
  readonly warning: string;
};

const toWarning = (doubt: DoubtName): string =>
  doubt === 'rejected'
    ? 'A program that rejects the value keeps its last one, and may fail at its next start.'
    : `Go ahead only if it does not matter that ${doubts[doubt].when}.`;

const waitMs = limits.configSurveyMs;

/** Returns what the programs have made of the stored file, as of `revision`. */
export const readProgramReport = (path: string, revision: number): Promise<ProgramReport> =>
  withReader(async ({ admin }) =>
    toProgramReport(await admin.surveyConfig(toStatusQuery([path], revision, waitMs)), path),
  );

/** Returns the program behind each of these entries of locks, as far as its node names it. */
export const readHolderNames = (paths: readonly string[]): Promise<ReadonlyMap<string, string>> =>
  withReader(
    async (client) =>
      (
        await findPrograms(
          client,
          paths.map((path) => ({ file: { path }, isHeld: true })),
        )
      ).programByPath,
  );

/** Offers the next value of a file, as `doozer config` does. */
export const offerValue = (
  path: string,
  body: Uint8Array,
): Promise<{ readonly report: ProgramReport; readonly objection: Objection | null }> =>
  withReader(async (client) => {
    const previous = (await client.get(path))?.body ?? null;
    const survey = await client.admin.surveyConfig({
      files: [{ path, body }],
      isOffer: true,
      revision: await client.revision(),
      waitMs,
    });
    const [first] = [
      ...listObjections(survey),
      ...(await listMistakes(client, await describeEdit(path, previous, body, survey), survey)),
    ];
    const [summary = '', ...others] = first?.reason.split('\n  ') ?? [];
    const objection = first
      ? {
          summary,
          details: [...others, ...listSurveyFindings(survey)],
          warning: toWarning(first.doubt),
        }
      : null;
    return { report: toProgramReport(survey, path), objection };
  });

/** A new file in a directory that a program follows is a new setting of that directory. */
async function describeEdit(
  path: string,
  previous: Uint8Array | null,
  body: Uint8Array,
  { programs }: ConfigSurvey,
) {
  if (formatOfDocument(path) !== null)
    return {
      path,
      differences: (await compareDocuments(path, previous, body)) ?? [],
      isPathCertain: false,
    };
  const directory = programs[0]?.path ?? path;
  const setting = path.slice(directoryPrefix(directory).length).replaceAll('/', '.');
  return {
    path: directory,
    differences: previous === null ? [{ setting, previous }] : [],
    isPathCertain: true,
  };
}

export const checkValues = (
  files: readonly { readonly path: string; readonly body: Uint8Array | null }[],
): Promise<Objection | null> =>
  withReader((client) => findFirstObjection(checkWrite(client, files, ({ body }) => body)));

export const checkDeletion = (path: string): Promise<Objection | null> =>
  withReader((client) => findFirstObjection(checkRemoval(client, [path], [directoryPrefix(path)])));

/** A user can answer a question, so the page also stops for a program that does not respond. */
export async function findFirstObjection(
  findings: AsyncIterable<Finding>,
): Promise<Objection | null> {
  for await (const finding of findings) {
    if (finding.kind === 'failed') throw finding.error;
    if (finding.kind === 'unchecked')
      return {
        summary: `the change is too large for the programs that follow ${finding.followed} to check`,
        details: [],
        warning: toWarning(finding.kind),
      };
    return {
      summary: findObjection(finding.survey) ?? 'a node did not respond',
      details: listSurveyFindings(finding.survey),
      warning: toWarning(finding.kind),
    };
  }
  return null;
}
