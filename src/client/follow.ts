import { ClusterError } from '../base/index.ts';
import type { Event, WalkedFile } from './bodies.ts';
import { type ChangesClient, changes } from './changes.ts';
import type { EventOptions } from './types.ts';

/** A file in the map that `Client.follow` yields. */
export type FollowedFile = Pick<
  WalkedFile | Event,
  'path' | 'body' | 'revision' | 'by' | 'text' | 'json' | 'buffer'
>;

/** Implements `Client.follow`. */
export async function* followFiles(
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
    // End quietly when the client is closed. Such loops run in the background, where nothing would
    // handle the error.
    if (!(error instanceof ClusterError) || error.code !== 'ERR_STOPPED') throw error;
  }
}
