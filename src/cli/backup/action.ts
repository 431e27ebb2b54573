import type { Vault } from '../../server/backup/index.ts';
import { lastGiven } from '../go-flags.ts';
import type { VerbContext } from '../verb.ts';

/** What `doozer backup` does with a store or a cluster. */
export type Action = {
  /** Names of its arguments; all are needed. */
  readonly args: readonly string[];
  /** Resolves with the exit status; without one it is 0. */
  readonly run: (context: VerbContext, args: readonly string[]) => Promise<number | undefined>;
};

/** The daemon's way to a store is loaded only here: other commands do not wait for it. */
export async function vaultAt(url: string, { flags, terminal }: VerbContext): Promise<Vault> {
  const { openVault } = await import('../../server/daemon/index.ts');
  return openVault(url, lastGiven(flags, 'backup-key'), terminal.env);
}
