import type { Direction } from '../../base/index.ts';
import type { PeerHello } from '../../protocol/index.ts';

/** Why a link was closed on purpose, as its close code. */
export const closeCodes = {
  /** The node stops: whoever hears it knows at once that this peer is gone. */
  stopping: 1001,
  /** What came cannot be read. */
  badFrame: 1002,
  /** Hellos do not fit together; the reason says how. */
  refused: 4001,
  /** Another link takes its place, or the peer is no peer any more. No bad sign. */
  replaced: 4002,
} as const;

/** One connection to one peer, from its opening to its end, whatever carries it. */
export type Link = {
  /** We opened it. */
  readonly dialled: boolean;
  /** The other end's hello, once the link is up. */
  readonly peer: PeerHello | null;
  /** Frames may be sent. */
  readonly isUp: boolean;
  /** The connection could not be established at all. */
  readonly isUnreachable: boolean;
  readonly unsentBytes: number;
  /** The other end knows a secret that another has replaced, and that is all it has shown. */
  readonly usesOldSecret: boolean;
  /** One frame as one message. The bytes may not change any more. */
  readonly send: (bytes: Uint8Array) => void;
  /** Called in even steps of time: ends a link whose other end stays silent. */
  readonly beat: () => void;
  /** Tells the other end why, and closes; `expected` as in `LinkEvents.down`. */
  readonly close: (code: number, reason: string, expected: boolean) => void;
  /** Closes at once, without a word. */
  readonly end: (reason: string) => void;
};

/** From this version of the protocol on a node says what it knows of starts. */
export const reportsFrom = 3;

/** What a link tells its owner. Each is called at most once but `frame` and `progress`. */
export type LinkEvents = {
  /** What is said of starts to this peer, once both know who the other is. */
  readonly report: (peer: PeerHello) => Uint8Array;
  /** What it says; `null`: its version says nothing. Returns why there can be no link. */
  readonly reported: (peer: PeerHello, report: Uint8Array | null) => string | null;
  /** Hellos and reports were exchanged and fit, and the secret is proven. */
  readonly up: (link: Link) => void;
  readonly frame: (link: Link, bytes: Uint8Array) => void;
  readonly progress: (link: Link, direction: Direction) => void;
  /** `expected`: nothing to be learnt from it, since one of us closed it for a harmless reason. */
  readonly down: (link: Link, reason: string, expected: boolean) => void;
};

/** One who looks for others meets itself: at a name of its own machine, or behind a balancer. */
export const isSelf = (mine: PeerHello, theirs: PeerHello): boolean =>
  theirs.nodeId === mine.nodeId && theirs.boot === mine.boot && theirs.address === mine.address;
