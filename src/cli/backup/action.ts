import type { Vault } from '../../server/backup/index.ts';
import { lastGiven } from '../go-flags.ts';
import type { VerbContext } from '../verb.ts';

/** A subcommand of `doozer backup`. */
export type Action = {
  /** The names of its arguments, all of which are required. */
  readonly args: readonly string[];
  /** Resolves with the exit status, or `undefined` for 0. */
  readonly run: (context: VerbContext, args: readonly string[]) => Promise<number | undefined>;
};

/**
 * Opens a backup store. The server code is imported lazily, so that other commands start faster.
 */
export async function vaultAt(url: string, { flags, terminal }: VerbContext): Promise<Vault> {
  const { openVault } = await import('../../server/daemon/index.ts');
  return openVault(url, lastGiven(flags, 'backup-key'), terminal.env);
}
