// What a page and its node say to each other: JSON, one object a message.
import { limits } from '../../../base/index.ts';
import {
  compileGlob,
  type Glob,
  nameOf,
  type Path,
  parentOf,
  parsePath,
} from '../../../core/paths/index.ts';
import {
  type InstanceState,
  type ListedState,
  servicesFolder,
} from '../../../core/services/index.ts';

/** What a page asks. Checked by `readRequest`. */
export type WebRequest =
  /** First. What the page has shown so far, to go on from there; `null`: nothing. */
  | { readonly kind: 'hello'; readonly from: number | null; readonly cluster: string | null }
  /** Show this list, its first `pages` times `limits.webRows` rows, from now on. */
  | { readonly kind: 'open'; readonly list: ListName; readonly pages: number }
  | { readonly kind: 'close'; readonly list: ListName }
  /** Show this file from now on; `null`: none. */
  | { readonly kind: 'look'; readonly path: Path | null }
  | { readonly kind: 'cluster'; readonly on: boolean };

/**
 * The names in a directory, the files that match a glob, all services or the instances of one. `id` is `d`, `g` or `s`
 * and the path or glob of it.
 */
export type ListName =
  | { readonly kind: 'directory'; readonly id: string; readonly path: Path }
  | { readonly kind: 'glob'; readonly id: string; readonly glob: Glob }
  /** `service`: its instances; `null`: all services. */
  | { readonly kind: 'services'; readonly id: string; readonly service: string | null };

/** One line of a list. `name` is a path in the list of a glob. */
export type Row =
  | {
      readonly name: string;
      readonly revision: number;
      readonly bytes: number;
      /** 0: none. */
      readonly lease: number;
      /** In the list of a service. */
      readonly instance?: InstanceHealth;
    }
  | {
      readonly name: string;
      /** How many names stand in it. */
      readonly entries: number;
      /** The newest change below it since somebody looks; 0: none. */
      readonly touched: number;
      /** In the list of services. */
      readonly service?: ServiceHealth;
    };

export type InstanceHealth = {
  readonly state: ListedState;
  /** Its address, version and tags. */
  readonly about: string;
  /** Why it is so, if that is known. */
  readonly why: string;
  readonly weight: number;
  /** By the clock of who wrote it, in ms since 1970; `null`: not known. */
  readonly sinceMs: number | null;
};

export type ServiceHealth = {
  /** What those say to which requests go; `null`: there are none. */
  readonly state: InstanceState | null;
  /** How many instances are in each state. */
  readonly states: Readonly<Partial<Record<ListedState, number>>>;
};

/** What a node tells its pages. */
export type WebMessage =
  | Welcome
  | Now
  | Listing
  | Changes
  | FileCard
  | FilePast
  | ClusterFacts
  | TimelineTold
  | Samples
  /** What was asked for is beyond a bound, or no request. `list`: that is not opened; `null`: none. */
  | { readonly kind: 'refused'; readonly why: string; readonly list: string | null };

export type Welcome = {
  readonly kind: 'welcome';
  readonly clusterName: string;
  /** Tells two clusters of one name apart; `''`: not known yet. */
  readonly cluster: string;
  readonly node: string;
  readonly address: string;
  readonly version: string;
  readonly revision: number;
  /** By the node's clock, in ms since 1970; `null`: not known. */
  readonly clockMs: number | null;
};

/** How things stand; sent four times a second, and at once when it is another leader, role or life. */
export type Now = {
  readonly kind: 'now';
  readonly revision: number;
  readonly files: number;
  readonly term: number;
  readonly role: string;
  readonly life: string;
  /** `null`: this node knows of none. */
  readonly leader: string | null;
  /** `false`: a majority condemned this node's state; nothing of it is shown. */
  readonly serves: boolean;
  /** See `NodeHandle.ageMs`. */
  readonly ageMs: number | null;
  /** Voters that this node heard lately, itself among them, and how many there are. */
  readonly heard: number;
  readonly voters: number;
};

/** A list as it stands at `revision`; what the page has of it and is not here, is gone or further on. */
export type Listing = {
  readonly kind: 'listing';
  readonly list: string;
  readonly revision: number;
  readonly rows: readonly Row[];
  readonly more: More;
};

/** What became of a list since its last message. */
export type Changes = {
  readonly kind: 'changes';
  readonly list: string;
  readonly revision: number;
  readonly set: readonly Row[];
  /** Deleted. */
  readonly gone: readonly string[];
  /** Still there, but beyond the rows that are sent. */
  readonly left: readonly string[];
  readonly more: More;
};

/** Rows of a list that are not sent: how many; `many`: some; `looking`: the files are being looked through. */
export type More = number | 'many' | 'looking';

/** A file, or that there is none. */
export type FileCard = {
  readonly kind: 'file';
  readonly path: string;
  readonly revision: number;
  readonly file: null | {
    /** The first `limits.webBodyBytesMax` bytes, a character each, its code the byte. */
    readonly body: string;
    readonly bytes: number;
    readonly created: number;
    readonly changed: number;
    /** Who wrote it last, and when, in words; `null`: the cluster itself, or it is not known. */
    readonly by: string | null;
    readonly lease: null | {
      readonly id: number;
      readonly lengthMs: number;
      readonly files: number;
      readonly isSession: boolean;
    };
  };
};

/** The last changes of a file that the node remembers, the newest first. */
export type FilePast = {
  readonly kind: 'past';
  readonly path: string;
  readonly events: readonly {
    readonly kind: string;
    readonly revision: number;
    readonly bytes: number;
  }[];
  /** The oldest revision that was looked at. */
  readonly since: number;
};

export type ClusterFacts = {
  readonly kind: 'cluster';
  /** Whether writes take effect, and how many more voters may be lost; `null`: this node does not lead. */
  readonly judgement: { readonly writes: boolean; readonly failureTolerance: number } | null;
  readonly members: readonly MemberFacts[];
  readonly emptySlots: readonly string[];
  readonly changePending: boolean;
  readonly alarms: readonly {
    readonly name: string;
    readonly cause: string;
    readonly next: string;
  }[];
  readonly uptimeMs: number;
  readonly diskFreeBytes: number | null;
  readonly dataBytes: number | null;
  readonly memory: { readonly usedBytes: number; readonly quotaBytes: number } | null;
  /**
   * How old the newest copy in the backup is, and for how long something has been missing in it; `null`: no copies are made
   * beside this node.
   */
  readonly backup: { readonly ageMs: number; readonly behindMs: number } | null;
};

export type MemberFacts = {
  readonly id: string;
  readonly address: string;
  readonly hostname: string | null;
  readonly version: string | null;
  readonly part: 'leader' | 'voter' | 'spare' | 'parked';
  readonly slot: string | null;
  /** Entries it lacks of what is decided, as the leader knows; `null`: this node does not lead. */
  readonly lagEntries: number | null;
  /** Revisions it lacked when it last said so in `/ctl/node/ID/applied`; `null`: it does not say. */
  readonly lagRevisions: number | null;
  /** Since this node heard of it; `null`: not known. Followers hear their leader only. */
  readonly silentMs: number | null;
  /** Since it last wrote that file, and for how long it should have written it anew; `null`: not known. */
  readonly pulseMs: number | null;
  readonly pulseLateMs: number | null;
};

export type TimelineEntry = {
  readonly n: number;
  readonly what: 'leader' | 'members' | 'slot' | 'alarm';
  readonly text: string;
  readonly agoMs: number;
};

/** Everything that is remembered, the newest last. */
export type TimelineTold = {
  readonly kind: 'timeline';
  readonly entries: readonly TimelineEntry[];
  /** For how long this node has been looking. */
  readonly sinceMs: number;
};

/** What one second brought. Times are `null` when there was nothing to time. */
export type Sample = {
  /** Revisions, in the whole cluster. */
  readonly writes: number;
  /** From a command of this node's clients to its being applied here: mean, and a bound of 99 in 100. */
  readonly commitMs: number | null;
  readonly commitP99Ms: number | null;
  /** To make a batch of this node's log durable. */
  readonly saveMs: number | null;
  readonly saveP99Ms: number | null;
};

/** `all`: instead of what the page has; else one more. */
export type Samples = {
  readonly kind: 'samples';
  readonly all: boolean;
  readonly samples: readonly Sample[];
};

const listPattern = /^[dgs]\//;

/** What a page calls a list, or `null` when it is none: no path, no glob, too long. */
export function listNamed(id: string): ListName | null {
  if (!listPattern.test(id) || id.length > limits.pathBytesMax) return null;
  const text = id.slice(1);
  if (id.startsWith('g')) {
    const glob = compileGlob(text);
    return glob === null ? null : { kind: 'glob', id, glob };
  }
  const path = parsePath(text);
  if (path === null) return null;
  if (id.startsWith('d')) return { kind: 'directory', id, path };
  if (path === servicesFolder) return { kind: 'services', id, service: null };
  return parentOf(path) === servicesFolder ? { kind: 'services', id, service: nameOf(path) } : null;
}

/** A request as a page sent it, or `null` when it is none. */
export function readRequest(text: string): WebRequest | null {
  const said = parsed(text);
  if (said === null) return null;
  switch (said['kind']) {
    case 'hello':
      return {
        kind: 'hello',
        from: wholeOrNull(said['from']),
        cluster: typeof said['cluster'] === 'string' ? said['cluster'] : null,
      };
    case 'open': {
      const list = listIn(said);
      const pages = wholeOrNull(said['pages']) ?? 1;
      return list && { kind: 'open', list, pages: clamped(pages, limits.webRowPagesMax) };
    }
    case 'close': {
      const list = listIn(said);
      return list && { kind: 'close', list };
    }
    case 'look': {
      if (said['path'] === null) return { kind: 'look', path: null };
      const path = typeof said['path'] === 'string' ? parsePath(said['path']) : null;
      return path && { kind: 'look', path };
    }
    case 'cluster':
      return { kind: 'cluster', on: said['on'] === true };
    default:
      return null;
  }
}

function parsed(text: string): Readonly<Record<string, unknown>> | null {
  try {
    const value: unknown = JSON.parse(text);
    return typeof value === 'object' && value !== null && !Array.isArray(value)
      ? (value as Record<string, unknown>)
      : null;
  } catch {
    return null;
  }
}

const listIn = (said: Readonly<Record<string, unknown>>): ListName | null =>
  typeof said['list'] === 'string' ? listNamed(said['list']) : null;

const wholeOrNull = (value: unknown): number | null =>
  typeof value === 'number' && Number.isSafeInteger(value) && value >= 0 ? value : null;

const clamped = (value: number, most: number): number => Math.min(Math.max(1, value), most);
