// Offers a deletion, a rename or an undo to the programs that follow its files.
import { limits } from '../../base/index.ts';
import type { ProgramReport } from '../../server/api/web/page-types/index.ts';
import { getJson, postBytes } from '../api.ts';
import { formatPath } from '../etcd-keys.ts';
import { formatCount } from '../format.ts';
import { renderLines } from '../programs.tsx';
import { getBodyBytes } from '../stored.ts';
import { confirmAction } from './confirm.tsx';
import type { FileState } from './first-attempt.ts';

/** Why a change was not made. */
export type Objection = { readonly summary: string; readonly details: readonly string[] };

/** A function returns `null` if there are too many files. */
type Files = readonly FileState[] | (() => Promise<readonly FileState[] | null>);

export const rejectionWarning =
  'A program that rejects the value keeps its last one, and may fail at its next start.';

export const toObjection = ({ findings, objection, unchecked }: ProgramReport): Objection | null =>
  objection === null ? null : { summary: objection, details: [...findings, ...unchecked] };

export const renderObjection = ({ details, summary }: Objection, outcome = 'Not saved') => (
  <div class="message bad objection">
    <b>
      {outcome}: {summary}.
    </b>
    {renderLines(details)}
  </div>
);

const isOfferable = (files: readonly FileState[]): boolean =>
  files.length <= limits.transactionOperationsMax &&
  files.reduce(
    (sum, { bodyBase64, path }) =>
      sum + path.length + getBodyBytes({ bodyBase64: bodyBase64 ?? '' }),
    0,
  ) <= limits.valueBytesMax;

async function findObjection(scopes: readonly string[], given: Files): Promise<Objection | null> {
  const files = typeof given === 'function' ? await given() : given;
  if (files?.length === 0) return null;
  if (files !== null && isOfferable(files)) {
    const body = JSON.stringify({
      files: files.map(({ bodyBase64, path }) => ({ path, bodyBase64 })),
    });
    return toObjection(await postBytes<ProgramReport>('/$offer', new TextEncoder().encode(body)));
  }
  for (const scope of scopes) {
    const url = `/$programs?path=${encodeURIComponent(scope)}&revision=1`;
    const { groups: all, programs } = await getJson<ProgramReport>(url);
    const isAffected = (followed: string): boolean =>
      files?.some(({ path }) => followed === '/' || `${path}/`.startsWith(`${followed}/`)) ?? true;
    const groups = all.filter(({ path }) => isAffected(path));
    // The report lists only the first groups, so any other program may be affected.
    const count = all.reduce(
      (rest, group) => rest - (groups.includes(group) ? 0 : group.count),
      programs.length,
    );
    if (count === 0) continue;
    return {
      summary: `the change is too large for ${formatCount(count, 'program')} to check`,
      details: groups.map(({ label, path }) => `${label}, following ${path}`),
    };
  }
  return null;
}

/**
 * Resolves with true if no program objects to a change, or the user overrides it. All files are at or
 * below `path` and `otherPaths`.
 */
export async function askPrograms(
  verb: string,
  path: string,
  files: Files,
  ...otherPaths: string[]
): Promise<boolean> {
  const objection = await findObjection([path, ...otherPaths], files);
  return (
    objection === null ||
    confirmAction({
      title: `${verb} ${formatPath(path)} anyway?`,
      body: [renderObjection(objection, 'Not changed'), <p>{rejectionWarning}</p>],
      action: `${verb} anyway`,
      isDestructive: true,
      run: async () => null,
    })
  );
}
