import type { ClusterError } from '../../base/index.ts';
import type { Clock } from '../../io/interfaces/index.ts';

/** The connection events of a client, and the argument that each passes to its listeners. */
export type ClientEvents = {
  /** The host:port of the node that the client now uses, after each new connection. */
  readonly connected: string;
  /**
   * The reason why the connection was lost. The client reconnects, and by default requests wait
   * until their timeouts.
   */
  readonly disconnected: ClusterError;
};

/** A listener for one of the `ClientEvents`. */
export type ClientListener<Name extends keyof ClientEvents> = (what: ClientEvents[Name]) => void;

/** The registered listeners for connection events. */
export class ConnectionEvents {
  readonly #listenersByEvent: { readonly [Name in keyof ClientEvents]: Set<ClientListener<Name>> } =
    {
      connected: new Set(),
      disconnected: new Set(),
    };
  readonly #clock: Clock;
  readonly #diagnostics: Diagnostics | null;
  #connectedAddress = '';

  constructor(clock: Clock, diagnostics: Diagnostics | null) {
    this.#clock = clock;
    this.#diagnostics = diagnostics;
  }

  /** @throws TypeError for an unknown event. */
  getListeners<Name extends keyof ClientEvents>(name: Name): Set<ClientListener<Name>> {
    if (Object.hasOwn(this.#listenersByEvent, name)) return this.#listenersByEvent[name];
    throw new TypeError(
      `Unknown event "${String(name)}": a client emits "connected" and "disconnected"`,
    );
  }

  /**
   * Calls the listeners asynchronously, so that an exception in one cannot corrupt the client's
   * state.
   */
  emit<Name extends keyof ClientEvents>(name: Name, what: ClientEvents[Name]): void {
    for (const listener of this.#listenersByEvent[name]) this.#clock.after(0, () => listener(what));
    if (typeof what === 'string') {
      this.#connectedAddress = what;
      this.#diagnostics?.connected(what);
    } else this.#diagnostics?.disconnected(this.#connectedAddress, what);
  }
}

/** Observes the requests, runs and connections of a client. Its functions must not throw. */
export type Diagnostics = {
  /** Must call `send` once and return its outcome. */
  readonly request: <Reply>(request: object, send: () => Promise<Reply>) => Promise<Reply>;
  /** Like `request`, for one call of a job's function. */
  readonly run: <Result>(run: object, start: () => Promise<Result>) => Promise<Result>;
  readonly connected: (address: string) => void;
  readonly disconnected: (address: string, reason: ClusterError) => void;
};
