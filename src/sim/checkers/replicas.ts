import type { Event, TreeState } from '../../core/tree/index.ts';
import type { NodeStatus } from '../../server/node/index.ts';
import { type InstanceId, Violation, type Witness } from '../witness.ts';
import type { EventTable } from './events.ts';
import { NodeLog } from './node-log.ts';
import { root } from './seen-entries.ts';
import type { StateChecker } from './states.ts';

const noop = (): void => {};

/**
 * Checks that a replica has the same state and events as the members at each index, and that its
 * state never goes back within one instance.
 */
export class ReplicaChecker implements Witness {
  readonly #states: StateChecker;
  readonly #events: EventTable;
  /** Keyed by node id and boot number. */
  readonly #instances = new Map<string, NodeLog>();
  /** The last index that each instance recovered from its log. */
  readonly #recovered = new Map<string, number>();

  constructor(states: StateChecker, events: EventTable) {
    this.#states = states;
    this.#events = events;
  }

  readonly started = (instanceId: InstanceId, status: NodeStatus, view: TreeState): void => {
    this.#recovered.set(toInstanceKey(instanceId), status.raft.last.index);
    const log = new NodeLog(instanceId.node, 0, root);
    this.#instances.set(toInstanceKey(instanceId), log);
    this.#events.started(log, view.revision);
    this.#states.started(log, view);
  };

  readonly listening = (instanceId: InstanceId, { appliedIndex }: TreeState): void => {
    const recovered = this.#recovered.get(toInstanceKey(instanceId)) ?? 0;
    if (appliedIndex >= recovered) return;
    throw new Violation(
      'recovery',
      `replica ${instanceId.node} serves index ${appliedIndex}, but recovered its log through ${recovered}`,
    );
  };

  readonly applied = (instanceId: InstanceId, view: TreeState): void => {
    this.#states.applied(this.#log(instanceId), view);
  };

  readonly event = (instanceId: InstanceId, event: Event): void => {
    this.#events.event(this.#log(instanceId), event);
  };

  readonly jumped = (instanceId: InstanceId, oldest: number): void => {
    this.#events.jumped(this.#log(instanceId), oldest);
  };

  readonly ended = noop;
  readonly saving = noop;
  readonly saved = noop;
  readonly sent = noop;
  readonly met = noop;
  readonly onReceive = noop;
  readonly status = noop;
  readonly setsAside = noop;

  #log(instanceId: InstanceId): NodeLog {
    const log = this.#instances.get(toInstanceKey(instanceId));
    if (log === undefined)
      throw new TypeError('a replica instance reported an event before it started');
    return log;
  }
}

const toInstanceKey = ({ boot, node }: InstanceId): string => `${node} ${boot}`;
