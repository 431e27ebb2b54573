import { ClusterError } from '../base/index.ts';
import { checkInteger } from './arguments.ts';
import type { Event } from './bodies.ts';
import type { PathPrefix } from './path-prefix.ts';
import type { Requests } from './requests.ts';
import type { SessionManager } from './session-manager.ts';
import type { EventOptions, WatchOptions } from './types.ts';
import { Watch, watchCapacity } from './watch.ts';

/** Starts the watches of one client. */
export class Watches {
  readonly #requests: Requests;
  readonly #sessions: SessionManager;
  readonly #prefix: PathPrefix;

  constructor(requests: Requests, sessions: SessionManager, prefix: PathPrefix) {
    this.#prefix = prefix;
    this.#requests = requests;
    this.#sessions = sessions;
  }

  start(
    action: string,
    glob: string,
    { from, previous = false, signal, to }: WatchOptions,
    capacity = watchCapacity,
  ): Watch {
    const plan = {
      action,
      glob: this.#prefix.add(glob),
      prefix: this.#prefix,
      capacity,
      previous,
      from: from === undefined ? null : Math.max(1, checkInteger(from, 'from')),
      to: to === undefined ? null : checkInteger(to, 'to'),
      now: () => this.#currentRevision(signal ? { signal } : {}),
      signal,
      seen: this.#requests.seen,
    };
    return new Watch(this.#requests.deps, plan).start();
  }

  /** Waits for the first event, across failovers. @throws ERR_CANCELLED. */
  async first(action: string, glob: string, from: number, options: EventOptions): Promise<Event> {
    const watch = this.start(action, glob, { ...options, from }, 1);
    const { value: event } = await watch.next();
    if (event === undefined) {
      const cause: unknown = options.signal?.reason;
      throw new ClusterError('ERR_CANCELLED', `${action}: cancelled`, { cause, effect: 'none' });
    }
    await watch.return();
    return event;
  }

  /**
   * Returns the current revision, and delays this client's later writes until it is known.
   * Otherwise the revision might include those writes, and a watch from the next revision would
   * miss them.
   */
  async #currentRevision(options: EventOptions = {}): Promise<number> {
    const release = this.#sessions.holdLaterWrites();
    try {
      return await this.#requests.revision(options);
    } finally {
      release();
    }
  }
}
