// The reasons not to write a change of a configuration, given the responses to its offer.

import type { Difference } from '../../core/documents/index.ts';
import {
  type ConfigSurvey,
  describeUnread,
  findObjection,
  listUnreadFindings,
} from '../../protocol/native/index.ts';
import { hasRejection, type Surveyor, suggestFollowedPath } from './programs.ts';

/** A fault of a document. */
export type SettingIssue = {
  /** The name of the setting, such as `db.port` or `hosts[0]`. It is empty for the document as a whole. */
  readonly path: string;
  readonly message: string;
};

/** A reason not to write, and the name of its doubt. */
export type Objection = {
  readonly doubt:
    | 'rejected'
    | 'silent'
    | 'new-name'
    | 'new-type'
    | 'empty-list'
    | 'ambiguous-input';
  readonly reason: string;
  /** The settings that the reason names. */
  readonly issues?: readonly SettingIssue[];
};

type TypedChange = {
  readonly path: string;
  readonly differences: readonly Pick<Difference, 'previous' | 'setting'>[];
  /** Signs of a typing error. They count unless a program can tell which settings it reads. */
  readonly doubts?: readonly Objection[] | undefined;
  /** True if the path is known to be right, although no program follows it. */
  readonly isPathCertain: boolean;
};

/** Returns the rejection and the silence of the programs, as separate reasons. */
export function listObjections(offered: ConfigSurvey): Objection[] {
  const programs = offered.programs.filter(({ verdict }) => verdict !== 'rejects');
  const rejection = hasRejection(offered) ? findObjection(offered) : null;
  const silence = findObjection({ ...offered, programs });
  return [...toObjections('rejected', rejection), ...toObjections('silent', silence)];
}

const toObjections = (doubt: Objection['doubt'], reason: string | null): Objection[] =>
  reason ? [{ doubt, reason }] : [];

/** Returns the signs that a change is mistyped. */
export async function listMistakes(
  client: Surveyor,
  { differences, doubts = [], isPathCertain, path }: TypedChange,
  { programs, unchecked }: ConfigSurvey,
): Promise<readonly Objection[]> {
  // A rejection that the user overrides says more than a guess would.
  if (hasRejection({ programs, unchecked })) return [];
  const near = isPathCertain
    ? null
    : await suggestFollowedPath(client, path, { programs, unchecked });
  if (near !== null) return toObjections('new-name', `no program follows ${path}; ${near}`);
  if (programs.every(({ unread }) => unread === undefined)) return doubts;
  const misspelt = programs.map((program) => ({
    ...program,
    unread: program.unread?.filter(({ similar }) => similar !== null),
  }));
  const added = differences
    .filter(({ previous }) => previous === null)
    .map(({ setting }) => ({ setting, isNew: false }));
  const survey = { programs: misspelt, unchecked };
  const issues = listUnreadFindings(survey, path, added);
  const lines = describeUnread(survey, path, added);
  return toObjections('new-name', lines.join('\n  ')).map((one) => ({ ...one, issues }));
}
