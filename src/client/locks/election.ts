import { ClusterError } from '../../base/index.ts';
import type { CallOptions, EventOptions } from '../common/index.ts';
import { BodyReader, put } from '../data/index.ts';
import { isRetryable } from '../transport/index.ts';
import { acquireLock, type LockOptions } from './lock.ts';
import { type Lock, type QueueClient, QueueEntry, waitForEvent } from './queue.ts';
import {
  checkOwners,
  childPath,
  type QueueFile,
  type QueueReader,
  readQueueHead,
} from './queue-search.ts';

/**
 * The options of `Namespace.campaign`. They are those of a lock, except that the candidate's value is
 * the body.
 */
export type CampaignOptions = Omit<LockOptions, 'body'>;

/** The current leader of an election. `body` is the same as `value`. */
export type Leader = BodyReader & {
  /** The path of the leader's file. */
  readonly path: string;
  /** The value that the leader campaigned with, or last proclaimed. */
  readonly value: Uint8Array;
  /** The fencing token, which is higher than that of every previous leader. */
  readonly token: number;
  /** The revision at which the value was last written. */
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

/**
 * The leadership of an election, held until it is resigned or lost. It is a lock whose file
 * contains the leader's value. Include its `guard` in writes that only the leader may make.
 */
export type Leadership = Omit<Lock, 'release'> & {
  /**
   * Publishes a new value without giving up leadership, and returns the revision of the write.
   *
   * @throws ERR_LOCK_LOST if leadership has been lost. Nothing is published in that case.
   */
  readonly proclaim: (value: Uint8Array | string, options?: CallOptions) => Promise<number>;
  /** Gives up leadership, so that the next candidate is elected. See `Lock.release`. */
  readonly resign: () => Promise<void>;
};

/** Implements `Namespace.campaign`. */
export async function campaign(
  client: QueueClient,
  directory: string,
  value: Uint8Array | string,
  options: CampaignOptions,
): Promise<Leadership & QueueEntry> {
  const entry = await acquireLock(client, directory, { ...options, body: value });
  const { guard, lease, path } = entry;
  const proclaim: Leadership['proclaim'] = async (next, bounds) => {
    if (QueueEntry.isHeld(entry)) {
      const ifTrue = [put(path, next, { lease })];
      const written = await client.transact({ compares: [guard], ifTrue }, bounds);
      if (written.succeeded) return written.revision;
    }
    throw new ClusterError(
      'ERR_LOCK_LOST',
      `Cannot proclaim at "${path}": this candidate is no longer the leader`,
    );
  };
  return Object.assign(entry, { proclaim, resign: () => entry.release() });
}

/** Implements `Namespace.leader`. */
export async function getLeader(
  client: QueueReader,
  directory: string,
  options: CallOptions = {},
): Promise<Leader | null> {
  return toLeader((await readQueueHead(client, directory, options)).files);
}

function toLeader([first]: readonly QueueFile[]): Leader | null {
  if (first === undefined) return null;
  checkOwners([first]);
  return new ElectedLeader(first);
}

/**
 * Implements `Namespace.observe`. The yielded tokens never decrease. While there is a leader, changes
 * to other candidates do not wake observers.
 */
export async function* observe(
  client: QueueClient,
  directory: string,
  options: EventOptions,
): AsyncGenerator<Leader | null, undefined, undefined> {
  const isAborted = (): boolean => options.signal?.aborted === true;
  let seen: Leader | null | undefined;
  while (!isAborted()) {
    try {
      const { at, files } = await readQueueHead(client, directory, options);
      const from = at + 1;
      const now = toLeader(files);
      if (seen === undefined || now?.revision !== seen?.revision) yield now;
      seen = now;
      // In an empty directory any new file may become the leader. Otherwise only the leader's file
      // matters.
      const glob = now?.path ?? childPath(directory, '*');
      const seenAt = now?.revision ?? 0;
      await waitForEvent(client, glob, { ...options, from }, ({ revision }) => revision > seenAt);
    } catch (error) {
      if (!isAborted() && !isRetryable(error)) throw error;
      await client.waitForOutageEnd(options.signal);
    }
  }
}
