// Reads the writes in the stored log, for an undo that the nodes' history is too short for.
import { ClusterError, type Lineage, must, toWriteSource } from '../../base/index.ts';
import { StoredEvent } from '../../core/tree/index.ts';
import { toWriteRecord, type WriteRecord } from '../../core/undo/index.ts';
import { toPastEvent } from '../../core/watch/index.ts';
import { toChange } from '../../protocol/index.ts';
import { checkReadable } from './marker.ts';
import { type ReplayListener, type RestoreDeps, restore, TooEarlyError } from './restore.ts';

export type WriteQuery = { readonly revision: number; readonly matches: (path: string) => boolean };

/** `readPrevious` returns the replaced body, if there is one, until the result settles. */
export type WriteListener = (
  record: WriteRecord,
  readPrevious: () => Promise<Uint8Array>,
) => Promise<void>;

/**
 * Passes the writes after `revision` whose path `matches` to `listener`. Returns the last revision in
 * the backup.
 *
 * @throws the errors of `restore`.
 */
export async function replayWrites(
  deps: RestoreDeps,
  lineage: Lineage,
  { matches, revision }: WriteQuery,
  listener: WriteListener,
): Promise<number> {
  await checkReadable(deps);
  const onEntry: ReplayListener = async ({ entry }, events, values) => {
    const selected = events.filter((event) => event.revision > revision && matches(event.path));
    if (selected.length === 0) return;
    const { body } = toChange(entry);
    const tag = body.kind === 'command' ? body.envelope.changeTag : undefined;
    const source = tag === undefined ? undefined : toWriteSource(tag, events[0]?.revision ?? 0);
    for (const event of selected) {
      if (!(event instanceof StoredEvent) || (event.file ?? event.previousFile) === null) continue;
      await listener(toWriteRecord(toPastEvent(event, source)), async () => {
        const file = must(event.previousFile, 'the write must have replaced a file');
        return (await values.readBodies([file]))[0] as Uint8Array;
      });
    }
  };
  const from = { kind: 'revision', revision } as const;
  const { state, values } = await restore(
    { ...deps, onEntry },
    lineage,
    { kind: 'newest' },
    from,
  ).catch((error: unknown) => {
    if (!(error instanceof TooEarlyError) || lineage.epoch === 1) throw error;
    // The replay reads only this epoch, whereas a state can also come from an earlier one.
    throw new ClusterError(
      'ERR_BAD_ARGUMENT',
      `it cannot single out a change from before the last restore, or one older than its log; try --to doozer:${revision}, and add --deleted for a deletion`,
    );
  });
  await values.close();
  return state.revision;
}
