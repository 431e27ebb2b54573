import { ClusterError, formatShellCommand, limits } from '../../base/index.ts';
import type { Alarms } from '../../core/health/index.ts';
import { repeat } from '../../io/async/index.ts';
import type { Clock, Disk } from '../../io/interfaces/index.ts';
import { dataDirNames, listUnmergedCopies } from '../wal/index.ts';

/** `paths` are relative to `disk`, as they were when the node started. */
export type UnmergedCopies = { readonly disk: Disk; readonly paths: readonly string[] };

type AlarmDeps = { readonly address: string; readonly alarms: Alarms; readonly clock: Clock };

const name = 'writes-set-aside';

/** Raises an alarm until an operator has removed the mark of each copy. Only a start can add one. */
export function alarmOnUnmergedCopies(
  { disk, paths }: UnmergedCopies,
  { address, alarms, clock }: AlarmDeps,
): { readonly stop: () => void } {
  const update = (marked: readonly string[]): void => {
    if (marked.length === 0) return alarms.clear(name);
    const copies = marked.map((path) => `${disk.name}/${path}`);
    const reads = copies.map((copy) => `\`${formatShellCommand(['doozerd', 'read', copy])}\``);
    const marks = copies.map((copy) => `${copy}/${dataDirNames.unmerged}`);
    alarms.raise({
      name,
      cause: `a data directory was reverted or copied, and ${marked.join(' and ')} of this node may have acknowledged writes that the cluster lacks`,
      next: `at ${address}: list the last writes: ${reads.join(' and ')}; repeat those that are missing, and then dismiss this alarm, which deletes no data: \`${formatShellCommand(['rm', ...marks])}\``,
    });
  };
  update(paths);
  if (paths.length === 0) return { stop: () => {} };
  const timer = repeat(clock, limits.leftoverCheckMs, async () => {
    try {
      const marked = await listUnmergedCopies(disk);
      update(marked);
      if (marked.length === 0) timer.cancel();
    } catch (error) {
      // An operator may be moving these files.
      if (!(error instanceof ClusterError)) throw error;
    }
  });
  return { stop: () => timer.cancel() };
}
