// Frees the ids whose jobs were deleted by hand or damaged. `add` would otherwise refuse such an id for ever.
import { parseQueuedJob } from '../../../core/jobs/index.ts';
import { holdsJobs, locateQueueFile, toQueuePath } from '../../../core/paths/index.ts';
import { del, type Event, takeBatch, when } from '../../data/index.ts';
import { listNames, type QueueSite } from './site.ts';

const partsWithIds = ['ready', 'delayed', 'held'] as const;
/** Each page of ids takes one pass over the jobs. */
const pageIdsMax = 100_000;

/** The queue itself deletes a job only together with a claim, or to write it elsewhere. */
export function mayOrphanId(transaction: readonly Event[]): boolean {
  let [hasDeletion, isOwn] = [false, false];
  for (const event of transaction) {
    const { part } = locateQueueFile(event.path) ?? {};
    const isSet = event.kind === 'set';
    if (part === 'failed' && isSet && parseQueuedJob(event.text()) === null) return true;
    hasDeletion ||= !isSet && part !== 'failed' && holdsJobs(part);
    isOwn ||= isSet ? holdsJobs(part) || part === 'claims' : part === 'claims';
  }
  return hasDeletion && !isOwn;
}

/** Takes no pass over the jobs, so it misses an orphan among jobs that have no id. */
export async function hasSurplusIds({ deps, path }: QueueSite, revision: number): Promise<boolean> {
  const count = async (part: 'ids' | (typeof partsWithIds)[number]): Promise<number> => {
    const stat = await deps.client.stat(toQueuePath(path, part), { revision });
    return stat?.kind === 'directory' ? stat.count : 0;
  };
  const idCount = await count('ids');
  if (idCount === 0) return false;
  return idCount > (await Promise.all(partsWithIds.map(count))).reduce((a, b) => a + b);
}

export async function freeOrphanedIds(site: QueueSite, signal: AbortSignal): Promise<void> {
  const { client, path } = site;
  for (let after: string | undefined = ''; after !== undefined;) {
    const revision = await client.revision({ signal });
    const page = { ...(after && { after }), limit: pageIdsMax, revision, signal };
    const names: string[] = await listNames(site, 'ids', page);
    const orphans = new Set(names);
    for (const part of partsWithIds)
      for await (const file of client.walk(toQueuePath(path, part, '*'), { revision, signal })) {
        if (orphans.size === 0) break;
        orphans.delete(parseQueuedJob(file.text())?.jobId ?? '');
      }
    const paths = [...orphans].map((name) => toQueuePath(path, 'ids', name));
    // An id that was written since belongs to a new job.
    const toParts = (id: string) => [when.changed(id, '<', revision + 1), del(id)] as const;
    while (paths.length > 0) {
      const batch = takeBatch(paths, toParts).map(toParts);
      const compares = batch.map(([unchanged]) => unchanged);
      await client.transact(
        { compares, ifTrue: batch.map(([, deletion]) => deletion) },
        { signal },
      );
    }
    after = names[pageIdsMax - 1];
  }
}
