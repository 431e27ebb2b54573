import type { Insistence } from '../../kit/insistence.ts';
import { CliError } from '../../kit/output/cli-error.ts';
import { formatNames } from '../../kit/output/name-list.ts';

/** Guards the files with a lease or a TTL that a command overwrites without one. @throws CliError */
export function checkStaysTemporary(
  { lifts, optionFor }: Insistence,
  paths: readonly string[],
): void {
  if (paths.length === 0 || lifts('permanent-copy')) return;
  throw new CliError(
    `Error: this would remove the lease or TTL of ${formatNames(paths)}, which would then never expire; nothing was changed. To overwrite anyway, add ${optionFor('permanent-copy')}`,
  );
}
