import { ClusterError } from '../base/index.ts';
import type { Event, WalkedFile } from './bodies.ts';
import { type ChangesClient, changes } from './changes.ts';
import type { EventOptions } from './types.ts';

/** A file as `Client.follow` keeps it. */
export type FollowedFile = Pick<
  WalkedFile | Event,
  'path' | 'body' | 'revision' | 'by' | 'text' | 'json' | 'buffer'
>;

/** As `Client.follow`. */
export async function* follow(
  client: ChangesClient,
  glob: string,
  options: EventOptions,
): AsyncGenerator<ReadonlyMap<string, FollowedFile>, undefined> {
  const files = new Map<string, FollowedFile>();
  try {
    for await (const change of changes(client, glob, options)) {
      if (change.kind === 'all') {
        files.clear();
        for (const file of change.files) files.set(file.path, file);
      } else if (change.kind === 'set') files.set(change.path, change);
      else if (!files.delete(change.path)) continue;
      yield files;
    }
  } catch (error) {
    // The program closed the client. Such a loop runs beside the program, where nobody waits for its error.
    if (!(error instanceof ClusterError) || error.code !== 'ERR_STOPPED') throw error;
  }
}
