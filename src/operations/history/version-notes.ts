// Describes the versions of a document for `doozer history`.
import { ClusterError } from '../../base/index.ts';
import type { Client, Event } from '../../client/index.ts';
import { compareDocuments, type Difference } from '../../core/documents/index.ts';
import { readHistory } from './retained-history.ts';

/** `differences` is `null` if the versions cannot be compared. */
export type VersionNote = { readonly differences: Difference[] | null; readonly message: string };

type Version = Pick<Event, 'kind' | 'path' | 'previous' | 'revision'> & {
  readonly body: Uint8Array | null;
};

/** Returns a function that describes a write to the document at `path`. The event must include the previous body. */
export async function readVersionNotes(
  client: Client,
  path: string,
): Promise<(event: Version) => Promise<VersionNote | null>> {
  const pastByRevision = new Map<number, { readonly isNew: boolean; readonly message: string }>();
  try {
    const { changes } = await readHistory(client, path, null, false, { allowsGaps: true });
    for await (const { previous, revision, source } of changes)
      pastByRevision.set(revision, {
        isNew: previous === null,
        message: source?.purpose?.message ?? '',
      });
  } catch (error) {
    // These are only details: the history itself comes from a watch.
    if (!(error instanceof ClusterError)) throw error;
  }
  return async ({ body, kind, path: own, previous, revision }) => {
    if (own !== path) return null;
    const { isNew = false, message = '' } = pastByRevision.get(revision) ?? {};
    // An event also lacks the previous body if the node no longer has it.
    const isComparable = kind === 'set' && body !== null && (previous !== null || isNew);
    return {
      differences: isComparable ? await compareDocuments(path, previous, body) : null,
      message,
    };
  };
}
