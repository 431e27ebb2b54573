// The reasons for which a node must not start on a directory that it can read. A start and `check`
// both apply them.
import { anyIndex, type LogIndex, logIndex, type NodeId } from '../../../base/index.ts';
import type { Disk } from '../../../io/interfaces/index.ts';
import { dataDirNames } from '../format/layout.ts';
import { dataLostError } from './corrupt.ts';
import type { ExaminedDataDir } from './examine.ts';

/** The suspect index of a directory whose lost files were rebuilt. The extent of its loss is unknown. */
export const rebuiltIndex: LogIndex = logIndex(anyIndex - 1);

/** @throws CorruptError if no new epoch followed the rebuilding. The node may have forgotten a vote. */
export function rejectRebuilt({ suspect }: ExaminedDataDir): void {
  if (suspect?.index !== rebuiltIndex) return;
  throw dataLostError(
    {
      file: dataDirNames.hardState,
      offset: 0,
      expected: 'the term and vote of this node',
      found: 'a substitute for a new epoch that was not started',
    },
    'some data of this node is lost',
  );
}

/** Describes the acknowledged entries that a sole voter lacks, which no other node could restore. */
export function describeSoleVoterLoss(
  id: NodeId,
  { suspect, snapshot, replayThrough, entries }: ExaminedDataDir,
): string | null {
  // `anyIndex` means that the node resumed from a reverted data directory. Other nodes
  // detected that, so this node is not alone.
  if (suspect === null || suspect.index === anyIndex) return null;
  const newest = entries.findLast(({ kind }) => kind === 'membership');
  const { voters, outgoing } =
    newest?.kind === 'membership' ? newest.membership : (replayThrough ?? snapshot).membership;
  if (outgoing !== null || voters.length !== 1 || voters[0] !== id) return null;
  const last = entries.at(-1) ?? snapshot;
  return `this node is the only voter, and it acknowledged entries up to index ${suspect.index} of term ${suspect.term} but its log ends at index ${last.index} of term ${last.term}`;
}

/** Returns true if the directory has been in a cluster, so that an empty node must not bootstrap one. */
export const hasDataAside = async (disk: Disk): Promise<boolean> =>
  (await disk.list(dataDirNames.aside)).length > 0;
