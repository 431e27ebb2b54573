import type { WrittenBy } from '../../protocol/native/index.ts';
import type { CallOptions, EventOptions } from '../common/index.ts';
import type { FileContent } from './bodies.ts';

/** The result of `Namespace.read`: the file, and the revision at which it was read. */
export type Reading = {
  /** The file, or `null` if it does not exist. */
  readonly file: FileContent | null;
  /** The revision of the state that was read. */
  readonly at: number;
  /**
   * For a `local` or `atLeast` read, the time since the node's state was last known to be current.
   * It also grows on a lagging follower that hears from the leader. The state may be older than
   * that by the network delay, and by the time that a partitioned leader takes to step down. `null`
   * for other reads, and if the node cannot tell, as on a member without a leader.
   */
  readonly ageMs: number | null;
};

/** The metadata of a file or directory. */
export type FileStat =
  | {
      readonly kind: 'file';
      readonly revision: number;
      readonly size: number;
      readonly created: number;
      /** See `FileContent.lease`. */
      readonly lease: number;
      /** For a file with a `ttl`: about how many milliseconds it has left. */
      readonly leftMs?: number;
      /** See `FileContent.by`. */
      readonly by?: WrittenBy | null;
    }
  /** `count` is the number of entries in the directory. */
  | { readonly kind: 'directory'; readonly count: number };

/** The path and revision of a newly created file. */
export type Created = { readonly path: string; readonly revision: number };

/** The new value of a counter, and the revision of the write. */
export type Counted = { readonly value: number; readonly revision: number };

/** The result of `Namespace.countInWindow`. */
export type CountedInWindow = Counted & {
  /** The milliseconds until the counter expires. For a counter with a lease, this may be too high. */
  readonly leftMs: number;
};

/** The options of `Namespace.countInWindow`: the window's length, from 1 s to 366 days, as in `'10m'` or in milliseconds. */
export type WindowOptions = CallOptions &
  (
    | {
        /** The length of the window, from 1 s to 366 days, such as `'10m'`. */
        readonly ttl: string;
      }
    | {
        /** In place of `ttl`, in milliseconds. */
        readonly ttlMs: number;
      }
  );

/** The options of `Namespace.count`. */
export type CountOptions = CallOptions & {
  /**
   * If the counter is new or permanent, deletes it after this time, such as `'30s'` or `'10m'`. Later
   * counts do not extend it. From 1 s to 366 days.
   */
  readonly ttl?: string;
  /** Like `ttl`, in milliseconds. */
  readonly ttlMs?: number;
};

/** The options of `Namespace.deleteTree`. */
export type DeleteTreeOptions = CallOptions & {
  /**
   * If any file was written after this revision, the call deletes nothing and fails with
   * ERR_REV_MISMATCH. It also fails if it finds such a file while deleting, after it has deleted
   * the others. -1 is unconditional. The option also confirms that the whole tree is meant by `/`.
   */
  readonly unchangedSince?: number;
  /** Called after each step that deleted files, with the total so far. */
  readonly onProgress?: (deleted: number) => void;
};

/** The options of `Namespace.watch`. */
export type WatchOptions = EventOptions & {
  /** The first revision to include. Defaults to the one after the current revision. */
  readonly from?: number;
  /** The last revision to include, after which the loop ends. By default there is no end. */
  readonly to?: number;
  /** Includes the file's previous body in each event, if the node knows it. Defaults to `false`. */
  readonly previous?: boolean;
};
