import type { BootNumber, NodeId } from '../src/base/index.ts';
import type { PersistRequest } from '../src/core/raft/index.ts';
import type { Event, TreeState } from '../src/core/tree/index.ts';
import type { PeerFrame } from '../src/protocol/index.ts';
import type { NodeStatus } from '../src/server/node/index.ts';

/** Identifies one node instance, from its recovery to its exit. */
export type InstanceId = {
  readonly node: NodeId;
  readonly boot: BootNumber;
  /** The machine it runs on. */
  readonly machineName?: string;
  /**
   * When the instance started to open its data directory. A copy of the directory taken after this
   * time may record that the instance started.
   */
  readonly openedAtMs: number;
};

/**
 * An observer of the nodes' actions, in order. Checkers implement it and machines call it. Each
 * call must be cheap, because a run makes thousands.
 */
export type NodeObserver = {
  /** The node has recovered and starts its loop. */
  readonly onStarted: (instance: InstanceId, status: NodeStatus, view: TreeState) => void;
  /** The node starts to accept clients. */
  readonly onListening?: (instance: InstanceId, view: TreeState) => void;
  /** The node's process ended, for any reason. */
  readonly onEnded: (instance: InstanceId) => void;
  /** The node started to save a batch to its log. */
  readonly onSaveStarted: (instance: InstanceId, batch: PersistRequest) => void;
  /** The batch of the last `onSaveStarted` call is durable. */
  readonly onSaved: (instance: InstanceId) => void;
  /** The node sent a frame to a connected peer. */
  readonly onSent: (instance: InstanceId, to: NodeId, frame: PeerFrame) => void;
  /**
   * The node received a peer's list of the node starts that the peer knows of, which is used to
   * detect outdated data directories.
   */
  readonly onPeerStartsReceived: (instance: InstanceId, peer: NodeId) => void;
  /** A handshake showed the node that the data directory of `id`, which may be its own, is outdated. */
  readonly onOutdatedCopyFound?: (instance: InstanceId, id: NodeId) => void;
  /** The node received a frame from a peer, at `localMs` on its own clock. */
  readonly onReceive: (instance: InstanceId, from: NodeId, localMs: number) => void;
  /** The node's tree advanced. Called at most once per action. */
  readonly onApplied: (instance: InstanceId, view: TreeState) => void;
  /**
   * Called once for each event of the node's tree, from the oldest revision that it retained at
   * startup.
   */
  readonly onEvent: (instance: InstanceId, event: Event) => void;
  /** The node installed a snapshot from its leader. Events resume at `oldest`. */
  readonly onSnapshotInstalled: (instance: InstanceId, oldest: number) => void;
  /** The node's role, term or membership changed. Also called once at startup. */
  readonly onStatus: (instance: InstanceId, status: NodeStatus) => void;
  /**
   * The node is about to move its old data out of the way, because it believes that it was removed
   * from the cluster.
   */
  readonly onDataSetAside: (instance: InstanceId) => void;
  /** An instance that is ending has sent this many entries from its disk to followers. */
  readonly onEntriesSentFromDisk?: (count: number) => void;
};

/** A broken rule. Checkers throw it, which ends the run. */
export class Violation extends Error {
  override readonly name = 'Violation';
  readonly checker: string;

  /**
   * @param checker  the rule's short name, which the mutant table and the shrinker use as a key.
   */
  constructor(checker: string, message: string) {
    super(`${checker}: ${message}`);
    this.checker = checker;
  }
}
