// The JSON messages between a page and its node.
import { limits } from '../../../base/index.ts';
import type { Obstacle } from '../../../core/health/index.ts';
import { type Path, PathFilter, parsePath } from '../../../core/paths/index.ts';

/** A request from a page. `parseWebRequest` validates it. */
export type WebRequest =
  /**
   * The first request. It gives the revision and cluster from which to resume, or `null` for a new
   * page.
   */
  | { readonly kind: 'hello'; readonly from: number | null; readonly cluster: string | null }
  /** Subscribes to the first `pages * limits.webRows` rows of a list. */
  | { readonly kind: 'open'; readonly list: ListName; readonly pages: number }
  | { readonly kind: 'close'; readonly list: ListName }
  /** Subscribes to a file, or unsubscribes if `path` is `null`. */
  | { readonly kind: 'look'; readonly path: Path | null }
  | { readonly kind: 'cluster'; readonly on: boolean };

/**
 * Identifies a list: the names in a directory, or the files that match a filter. `id` is `d` or `f`
 * followed by the path or the filter's text.
 */
export type ListName =
  | { readonly kind: 'directory'; readonly id: string; readonly path: Path }
  | { readonly kind: 'filter'; readonly id: string; readonly filter: PathFilter };

/** One row of a list. In a filter's list, `name` is a full path. */
export type ListRow =
  | {
      readonly name: string;
      readonly revision: number;
      readonly bytes: number;
      /** 0 if the file has no lease. */
      readonly lease: number;
    }
  | {
      readonly name: string;
      /** The number of entries in the directory. */
      readonly entries: number;
      /** The revision of the latest change under the directory since the list was opened, or 0. */
      readonly touched: number;
    };

/** A message from the node to a page. */
export type WebMessage =
  | WelcomeMessage
  | LiveStatus
  | Listing
  | ListChanges
  | FileCard
  | TimelineMessage
  | SamplesMessage
  /** The number of this node's own alarms, sent when it changes. A stream starts with 0. */
  | { readonly kind: 'alarms'; readonly alarmCount: number }
  /**
   * The request was invalid or exceeded a limit. `list` names the list that was not opened, if any.
   */
  | { readonly kind: 'refused'; readonly why: string; readonly list: string | null };

export type WelcomeMessage = {
  readonly kind: 'welcome';
  readonly clusterName: string;
  /** Distinguishes clusters that have the same name. Empty if not known yet. */
  readonly cluster: string;
  readonly node: string;
  readonly address: string;
  readonly version: string;
  readonly revision: number;
  /** The node's Unix time in milliseconds, or `null` if unknown. */
  readonly clockMs: number | null;
};

/**
 * The node's status. Sent four times per second, and immediately when the leader, role or lifecycle
 * state changes.
 */
export type LiveStatus = {
  readonly kind: 'now';
  readonly revision: number;
  readonly files: number;
  readonly hasEtcd: boolean;
  readonly term: number;
  readonly role: string;
  readonly life: string;
  /** `null` if this node knows no leader. */
  readonly leader: string | null;
  /**
   * False if this node's state has diverged from the majority's. The page then does not show the
   * tree.
   */
  readonly serves: boolean;
  /** The main reason why this node cannot serve, or `null`. */
  readonly obstacle: Obstacle | null;
  /** See `NodeHandle.ageMs`. */
  readonly ageMs: number | null;
  /** The number of voters that this node heard from recently, including itself. */
  readonly heard: number;
  readonly voters: number;
};

/**
 * A full list at `revision`. Any other row that the page has was deleted or is now out of range.
 */
export type Listing = {
  readonly kind: 'listing';
  readonly list: string;
  readonly revision: number;
  readonly rows: readonly ListRow[];
  readonly more: RemainingRows;
};

/** The changes to a list since its previous message. */
export type ListChanges = {
  readonly kind: 'changes';
  readonly list: string;
  readonly revision: number;
  readonly set: readonly ListRow[];
  /** Names that were deleted. */
  readonly gone: readonly string[];
  /** Names that still exist, but are no longer among the rows that the page requested. */
  readonly left: readonly string[];
  readonly more: RemainingRows;
};

/** The number of rows that were not sent: `many` if it is unknown, or `looking` during a scan. */
export type RemainingRows = number | 'many' | 'looking';

/** A key's metadata as etcd clients see it. */
export type EtcdFacts = {
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
  readonly leaseHex: string | null;
};

/** The details of a file. `file` is `null` if it does not exist. */
export type FileCard = {
  readonly kind: 'file';
  readonly path: string;
  readonly revision: number;
  readonly file: null | {
    /** The first `limits.webBodyBytesMax` bytes, encoded as one character per byte. */
    readonly body: string;
    readonly bytes: number;
    readonly created: number;
    readonly changed: number;
    /**
     * The last writer and the time, formatted for display. `null` if unknown or written by the
     * cluster itself.
     */
    readonly by: { readonly client: string; readonly timeMs: number } | null;
    readonly etcd: EtcdFacts | null;
    /** True if the file has a lease that this client may not see or use. */
    readonly hasForeignLease: boolean;
    /** The time until the file expires, if it has a TTL. */
    readonly leftMs?: number;
    readonly lease: null | {
      readonly id: number;
      readonly lengthMs: number;
      readonly files: number;
      readonly isSession: boolean;
    };
  };
};

export type TimelineEntry = {
  readonly n: number;
  readonly what: 'leader' | 'contact' | 'members' | 'slot' | 'alarm';
  readonly text: string;
  readonly agoMs: number;
};

/** All retained timeline entries, oldest first. */
export type TimelineMessage = {
  readonly kind: 'timeline';
  readonly entries: readonly TimelineEntry[];
  /** How long this node has been recording the timeline. */
  readonly sinceMs: number;
};

/** The measurements of one second. A latency is `null` if there was nothing to measure. */
export type Sample = {
  /** Revisions per second in the whole cluster. */
  readonly writes: number;
  /**
   * The time from receiving a client command to applying it on this node: the mean, and an upper
   * bound on the 99th percentile.
   */
  readonly commitMs: number | null;
  readonly commitP99Ms: number | null;
  /** The time to make a batch of this node's log durable. */
  readonly saveMs: number | null;
  readonly saveP99Ms: number | null;
};

/** If `all` is true, the samples replace those on the page. Otherwise they are appended. */
export type SamplesMessage = {
  readonly kind: 'samples';
  readonly all: boolean;
  readonly samples: readonly Sample[];
};

const listPattern = /^[df]/;

/** Parses a list id. Returns `null` if it is too long or has an invalid path. */
export function parseListName(id: string): ListName | null {
  if (!listPattern.test(id) || id.length > limits.pathBytesMax) return null;
  const text = id.slice(1);
  if (id.startsWith('f')) return { kind: 'filter', id, filter: new PathFilter(text) };
  const path = parsePath(text);
  return path && { kind: 'directory', id, path };
}

/** Parses a request from a page. Returns `null` if it is invalid. */
export function parseWebRequest(text: string): WebRequest | null {
  const fields = parseJsonObject(text);
  if (fields === null) return null;
  switch (fields['kind']) {
    case 'hello':
      return {
        kind: 'hello',
        from: toNonNegativeInteger(fields['from']),
        cluster: typeof fields['cluster'] === 'string' ? fields['cluster'] : null,
      };
    case 'open': {
      const list = readListField(fields);
      const pages = toNonNegativeInteger(fields['pages']) ?? 1;
      return list && { kind: 'open', list, pages: clamp(pages, limits.webRowPagesMax) };
    }
    case 'close': {
      const list = readListField(fields);
      return list && { kind: 'close', list };
    }
    case 'look': {
      if (fields['path'] === null) return { kind: 'look', path: null };
      const path = typeof fields['path'] === 'string' ? parsePath(fields['path']) : null;
      return path && { kind: 'look', path };
    }

    case 'cluster':
      return { kind: 'cluster', on: fields['on'] === true };
    default:
      return null;
  }
}

function parseJsonObject(text: string): Readonly<Record<string, unknown>> | null {
  try {
    const value: unknown = JSON.parse(text);
    return typeof value === 'object' && value !== null && !Array.isArray(value)
      ? (value as Record<string, unknown>)
      : null;
  } catch {
    return null;
  }
}

const readListField = (fields: Readonly<Record<string, unknown>>): ListName | null =>
  typeof fields['list'] === 'string' ? parseListName(fields['list']) : null;

const toNonNegativeInteger = (value: unknown): number | null =>
  typeof value === 'number' && Number.isSafeInteger(value) && value >= 0 ? value : null;

const clamp = (value: number, max: number): number => Math.min(Math.max(1, value), max);
