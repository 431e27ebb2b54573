import type { Event, TreeState } from '../../src/core/tree/index.ts';
import type { NodeStatus } from '../../src/server/node/index.ts';
import { type InstanceId, type NodeObserver, Violation } from '../witness.ts';
import type { EventTable } from './events.ts';
import { NodeModel } from './node-log.ts';
import { sentinelEntry } from './seen-entries.ts';
import type { StateChecker } from './states.ts';

const noop = (): void => {};

/**
 * Checks that a replica has the same state and events as the members at each index, and that its
 * state never goes back within one instance.
 */
export class ReplicaChecker implements NodeObserver {
  readonly #stateChecker: StateChecker;
  readonly #eventTable: EventTable;
  /** Keyed by node id and boot number. */
  readonly #instances = new Map<string, NodeModel>();
  /** The last index that each instance recovered from its log. */
  readonly #recoveredIndexByInstance = new Map<string, number>();

  constructor(stateChecker: StateChecker, eventTable: EventTable) {
    this.#stateChecker = stateChecker;
    this.#eventTable = eventTable;
  }

  readonly onStarted = (instanceId: InstanceId, status: NodeStatus, view: TreeState): void => {
    this.#recoveredIndexByInstance.set(toInstanceKey(instanceId), status.raft.lastPosition.index);
    const log = new NodeModel(instanceId.node, 0, sentinelEntry);
    this.#instances.set(toInstanceKey(instanceId), log);
    this.#eventTable.onStarted(log, view.revision);
    this.#stateChecker.onStarted(log, view);
  };

  readonly onListening = (instanceId: InstanceId, { appliedIndex }: TreeState): void => {
    const recovered = this.#recoveredIndexByInstance.get(toInstanceKey(instanceId)) ?? 0;
    if (appliedIndex >= recovered) return;
    throw new Violation(
      'recovery',
      `replica ${instanceId.node} serves index ${appliedIndex}, but recovered its log through ${recovered}`,
    );
  };

  readonly onApplied = (instanceId: InstanceId, view: TreeState): void => {
    this.#stateChecker.onApplied(this.#getNodeModel(instanceId), view);
  };

  readonly onEvent = (instanceId: InstanceId, event: Event): void => {
    this.#eventTable.onEvent(this.#getNodeModel(instanceId), event);
  };

  readonly onSnapshotInstalled = (instanceId: InstanceId, oldest: number): void => {
    this.#eventTable.onSnapshotInstalled(this.#getNodeModel(instanceId), oldest);
  };

  readonly onEnded = noop;
  readonly onSaveStarted = noop;
  readonly onSaved = noop;
  readonly onSent = noop;
  readonly onPeerStartsReceived = noop;
  readonly onReceive = noop;
  readonly onStatus = noop;
  readonly onDataSetAside = noop;

  #getNodeModel(instanceId: InstanceId): NodeModel {
    const log = this.#instances.get(toInstanceKey(instanceId));
    if (log === undefined)
      throw new TypeError('a replica instance reported an event before it started');
    return log;
  }
}

const toInstanceKey = ({ boot, node }: InstanceId): string => `${node} ${boot}`;
