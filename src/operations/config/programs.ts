// Checks a change with the programs that follow its files, before and after it is written.
import { ClusterError, formatCount } from '../../base/index.ts';
import type { Client } from '../../client/index.ts';
import {
  type ConfigProgram,
  type ConfigQuery,
  type ConfigSurvey,
  findObjection,
  formatPrograms,
  listSurveyFindings,
} from '../../protocol/native/index.ts';
import { sleep } from '../sleep.ts';

/** Surveys the programs, for a caller that goes on in any case. */
export const trySurvey = (client: Client, query: ConfigQuery): Promise<ConfigSurvey> =>
  client.admin.surveyConfig(query).catch((error: unknown) => {
    if (!(error instanceof ClusterError) || (query.isOffer && error.code === 'ERR_ACCESS_DENIED'))
      throw error;
    return { programs: [], unchecked: [{ node: 'of this command', reason: error.message }] };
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
