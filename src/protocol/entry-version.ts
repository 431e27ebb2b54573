// Finds the entries that set the cluster's behaviour version.
import type { Entry } from '../core/raft/index.ts';
import { describeLaterVersion, LaterReleaseError, newestVersion } from '../core/tree/index.ts';
import { decodeVersionCommand } from './command.ts';

/** Returns the behaviour version that `entry` sets if this release lacks it, and otherwise `null`. */
export function findUnsupportedVersion(entry: Entry): number | null {
  const command = entry.kind === 'command' ? decodeVersionCommand(entry.bytes) : null;
  return command !== null && command.behaviourVersion > newestVersion
    ? command.behaviourVersion
    : null;
}

/**
 * Call before applying an entry. The tree would reject an unsupported version and continue, and
 * then skip every command that it cannot decode, such as one that restricts access.
 *
 * @throws LaterReleaseError
 */
export function checkEntryVersion(entry: Entry): void {
  const version = findUnsupportedVersion(entry);
  if (version === null) return;
  throw new LaterReleaseError(
    'ERR_UNKNOWN_VERB',
    `Cannot apply entry ${entry.index}: it starts ${describeLaterVersion(version)}; install the release that the cluster runs, or a later one`,
  );
}
