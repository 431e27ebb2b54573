import type { Event, TreeState } from '../../core/tree/index.ts';
import type { NodeStatus } from '../../server/node/index.ts';
import { type LifeName, Violation, type Witness } from '../witness.ts';
import type { EventTable } from './events.ts';
import { NodeLog } from './node-log.ts';
import { root } from './seen-entries.ts';
import type { States } from './states.ts';

const nothing = (): void => {};

/**
 * Checks that a replica has the same state and events as the members at each index, and that its
 * state never goes back within one instance.
 */
export class Replicas implements Witness {
  readonly #states: States;
  readonly #events: EventTable;
  /** Keyed by node id and boot number. */
  readonly #lives = new Map<string, NodeLog>();
  /** The last index that each instance recovered from its log. */
  readonly #recovered = new Map<string, number>();

  constructor(states: States, events: EventTable) {
    this.#states = states;
    this.#events = events;
  }

  readonly started = (life: LifeName, status: NodeStatus, view: TreeState): void => {
    this.#recovered.set(nameOf(life), status.raft.last.index);
    const log = new NodeLog(life.node, 0, root);
    this.#lives.set(nameOf(life), log);
    this.#events.started(log, view.revision);
    this.#states.started(log, view);
  };

  readonly listening = (life: LifeName, { appliedIndex }: TreeState): void => {
    const recovered = this.#recovered.get(nameOf(life)) ?? 0;
    if (appliedIndex >= recovered) return;
    throw new Violation(
      'recovery',
      `replica ${life.node} serves index ${appliedIndex}, but recovered its log through ${recovered}`,
    );
  };

  readonly applied = (life: LifeName, view: TreeState): void => {
    this.#states.applied(this.#log(life), view);
  };

  readonly event = (life: LifeName, event: Event): void => {
    this.#events.event(this.#log(life), event);
  };

  readonly jumped = (life: LifeName, oldest: number): void => {
    this.#events.jumped(this.#log(life), oldest);
  };

  readonly ended = nothing;
  readonly saving = nothing;
  readonly saved = nothing;
  readonly sent = nothing;
  readonly met = nothing;
  readonly heard = nothing;
  readonly status = nothing;
  readonly setsAside = nothing;

  #log(life: LifeName): NodeLog {
    const log = this.#lives.get(nameOf(life));
    if (log === undefined)
      throw new TypeError('a replica instance reported an event before it started');
    return log;
  }
}

const nameOf = ({ boot, node }: LifeName): string => `${node} ${boot}`;
