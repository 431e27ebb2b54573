import type { NamedClient } from '../../../operations/access.ts';
import type { AccessEntry } from '../../../protocol/index.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import type { AccessContext } from './options.ts';

/**
 * Returns the common names of the client `name` after `--common-name`, which replaces the current ones.
 *
 * @throws CliError if one of them, or `name` itself, already identifies another client.
 */
export function chooseCommonNames(
  { options }: AccessContext,
  name: string,
  clients: readonly NamedClient[],
): Pick<AccessEntry, 'commonNames'> {
  const given = options.commonName.map((text) => text.trim());
  const current = clients.find((client) => client.name === name)?.permissions?.commonNames ?? [];
  const commonNames = given.length === 0 ? current : [...new Set(given)].filter(Boolean);
  for (const other of clients.filter((client) => client.name !== name)) {
    const taken = [other.name, ...(other.permissions?.commonNames ?? [])];
    const shared = [name, ...commonNames].find((each) => taken.includes(each));
    if (shared !== undefined)
      throw new CliError(
        `Error: the common name "${shared}" already identifies ${other.name}; change that account first`,
        status.mismatch,
      );
  }
  return commonNames.length > 0 ? { commonNames } : {};
}
