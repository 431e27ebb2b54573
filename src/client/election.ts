import { ClusterError } from '../base/index.ts';
import type { Added } from './added.ts';
import { mayPass } from './answer-errors.ts';
import { BodyReader } from './bodies.ts';
import { type LockOptions, lock } from './lock.ts';
import { changed, type Lock, type QueueClient } from './queue.ts';
import { childOf, headOf, type QueueFile, type QueueReader } from './queue-search.ts';
import { put } from './transaction.ts';
import type { CallOptions, EventOptions } from './types.ts';

/** How a candidate stands. What its file holds is its value. */
export type CampaignOptions = Omit<LockOptions, 'body'>;

/** The current leader of an election. `body` is the same as `value`. */
export type Leader = Added<BodyReader> & {
  /** Its file. */
  readonly path: string;
  /** What it stood with, or proclaimed since. */
  readonly value: Uint8Array;
  /** Its fencing token: above that of everybody who led before. */
  readonly token: number;
  /** The revision of its last proclamation. */
  readonly revision: number;
};

class ElectedLeader extends BodyReader implements Leader {
  readonly path: string;
  readonly value: Uint8Array;
  readonly token: number;
  readonly revision: number;

  constructor({ path, body, created, revision }: QueueFile) {
    super();
    this.path = path;
    this.value = body;
    this.token = created;
    this.revision = revision;
  }

  get body(): Uint8Array {
    return this.value;
  }
}

/** A leadership, held until it is resigned or lost: a lock whose file names its holder. Writes under it need its guard. */
export type Leadership = Omit<Lock, 'release'> & {
  /**
   * Publishes another value and goes on leading. Resolves with its revision.
   *
   * @throws ERR_LOCK_LOST when it leads no more; nothing was published.
   */
  readonly proclaim: (value: Uint8Array | string, options?: CallOptions) => Promise<number>;
  /** Lets the next one in. As `Lock.release`. */
  readonly resign: () => Promise<void>;
};

/** The leadership at `folder`, with `value` for everybody to read. */
export async function campaign(
  client: QueueClient,
  folder: string,
  value: Uint8Array | string,
  options: CampaignOptions,
): Promise<Leadership> {
  const entry = await lock(client, folder, { ...options, body: value });
  const { guard, lease, path } = entry;
  const proclaim: Leadership['proclaim'] = async (next, bounds) => {
    if (!entry.isLost) {
      const ifTrue = [put(path, next, { lease })];
      const written = await client.transact({ compares: [guard], ifTrue }, bounds);
      if (written.succeeded) return written.revision;
    }
    throw new ClusterError(
      'ERR_LOCK_LOST',
      `Cannot proclaim at "${path}": it is not led from there`,
    );
  };
  return Object.assign(entry, { proclaim, resign: () => entry.release() });
}

/** Who leads at `folder`; `null`: nobody. */
export async function leader(
  client: QueueReader,
  folder: string,
  options: CallOptions = {},
): Promise<Leader | null> {
  return leaderIn((await headOf(client, folder, options)).files);
}

const leaderIn = ([first]: readonly QueueFile[]): Leader | null =>
  first === undefined ? null : new ElectedLeader(first);

/**
 * Who leads at `folder`, now and whenever that or its value changes; `null` while nobody does. Leaders that
 * came and went between two looks are left out; tokens rise. Candidates that come and go wake no observer.
 */
export async function* observe(
  client: QueueClient,
  folder: string,
  options: EventOptions,
): AsyncGenerator<Leader | null, undefined, undefined> {
  const isOver = (): boolean => options.signal?.aborted === true;
  let seen: Leader | null | undefined;
  while (!isOver()) {
    try {
      const { at, files } = await headOf(client, folder, options);
      const from = at + 1;
      const now = leaderIn(files);
      if (seen === undefined || now?.revision !== seen?.revision) yield now;
      seen = now;
      // In an empty folder anything may become the first; else only the first matters.
      const glob = now?.path ?? childOf(folder, '*');
      const seenAt = now?.revision ?? 0;
      await changed(client, glob, { ...options, from }, ({ revision }) => revision > seenAt);
    } catch (error) {
      if (!isOver() && !mayPass(error)) throw error;
    }
  }
}
