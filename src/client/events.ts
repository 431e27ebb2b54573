import type { ClusterError } from '../base/index.ts';
import type { Clock } from '../io/interfaces/index.ts';

/** What a client tells of its connection, and with what. */
export type ClientEvents = {
  /** host:port of the node that it uses from now on: the next after a lost one, or one that is nearer. */
  readonly connected: string;
  /** Why it has no node. It looks for one; requests wait for it as long as they may. */
  readonly disconnected: ClusterError;
};

/** Hears one kind of them. */
export type ClientListener<Name extends keyof ClientEvents> = (what: ClientEvents[Name]) => void;

/** Who wants to hear of the connection. */
export class Listeners {
  readonly #all: { readonly [Name in keyof ClientEvents]: Set<ClientListener<Name>> } = {
    connected: new Set(),
    disconnected: new Set(),
  };
  readonly #clock: Clock;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** @throws TypeError for another event. */
  of<Name extends keyof ClientEvents>(name: Name): Set<ClientListener<Name>> {
    if (Object.hasOwn(this.#all, name)) return this.#all[name];
    throw new TypeError(`A client tells "connected" and "disconnected", not "${String(name)}"`);
  }

  /** Later, so that what a listener throws harms nothing here. */
  tell<Name extends keyof ClientEvents>(name: Name, what: ClientEvents[Name]): void {
    for (const listener of this.#all[name]) this.#clock.after(0, () => listener(what));
  }
}
