import { groupListDeletions, type ImportInput } from '../../../operations/files/import.ts';
import type { Insistence } from '../../kit/insistence.ts';
import { CliError } from '../../kit/output/cli-error.ts';
import { formatNames } from '../../kit/output/name-list.ts';

/**
 * A directory does not record whether a file inside a list is a former item or other data, so each deletion there
 * needs an option. `toKeep` is the advice for deleting nothing.
 *
 * @throws CliError
 */
export function requireListDeletionsAllowed(
  { lifts, optionFor }: Insistence,
  contents: ImportInput,
  deletedPaths: readonly string[],
  toKeep: string,
): void {
  const byDoubt = groupListDeletions(contents, deletedPaths);
  for (const doubt of ['surplus-files', 'item-fields'] as const) {
    const paths = byDoubt.get(doubt);
    if (paths === undefined || lifts(doubt)) continue;
    throw new CliError(
      `Error: a list in the input omits ${formatNames(paths)}, and a directory does not record whether they are part of the list or other data; nothing was written. To delete them, add ${optionFor(doubt)}; ${toKeep}`,
    );
  }
}
