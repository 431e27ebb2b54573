import { type ClusterError, limits } from '../../../../base/index.ts';
import {
  bodyLength,
  type Event,
  eventFiles,
  type File,
  isLoaded,
} from '../../../../core/tree/index.ts';
import type { ClientNode } from '../../../node/index.ts';
import type { ClientMemory } from '../memory/account.ts';
import { estimateEvent, estimates } from '../memory/estimates.ts';
import { Reservation } from '../memory/reservation.ts';

type GatedClient = {
  readonly node: Pick<ClientNode, 'values'>;
  readonly memory: ClientMemory;
  readonly beginRequest: (bytes: number) => void;
  readonly endRequest: (bytes: number) => void;
};

/**
 * Lets a session produce values, pages and events only as fast as its client reads them, and only
 * while there is memory for them.
 */
export class ResponseGate {
  readonly client: GatedClient;
  /** Returns false while the client is behind. `onDrained` must follow. */
  readonly hasCapacity: () => boolean;
  /** The slots that wait for the client to read, oldest first. */
  readonly slotsAwaitingDrain = new Set<ResponseSlot>();
  readonly #waitingResponseReleasers = new Set<() => void>();

  constructor(client: GatedClient, hasCapacity: () => boolean) {
    this.client = client;
    this.hasCapacity = hasCapacity;
  }

  /** Returns true if a response of this size may be sent now, without a slot. */
  canSend(bytes: number): boolean {
    return this.hasCapacity() && this.client.memory.responses.canReserve(bytes);
  }

  canSendFile(file: File): boolean {
    return isLoaded(file) && this.canSend(estimates.responseItem + bodyLength(file));
  }

  canSendEvent(event: Event, includesPrevious: boolean): boolean {
    const files = eventFiles(event, includesPrevious);
    return files.every(isLoaded) && this.canSend(estimateEvent(event, files));
  }

  /**
   * Sends a response that cannot be produced again, such as the result of a transaction. A small
   * one never waits. A waiting one counts as a request, which holds back further ones.
   */
  sendWhenReady(bytes: number, send: () => void): void {
    if (bytes <= limits.guaranteedClientBytes || this.canSend(bytes)) return send();
    const release = (): void => {
      this.#waitingResponseReleasers.delete(release);
      slot.release();
      this.client.endRequest(estimates.request + bytes);
    };
    const trySend = (): void => {
      if (!slot.reserve(bytes)) return;
      release();
      send();
    };
    const slot = new ResponseSlot(this, trySend);
    this.client.beginRequest(estimates.request + bytes);
    this.#waitingResponseReleasers.add(release);
    trySend();
  }

  onDrained(): void {
    for (const slot of this.slotsAwaitingDrain) {
      if (!this.hasCapacity()) return;
      this.slotsAwaitingDrain.delete(slot);
      slot.onRetry();
    }
  }

  /** Discards the responses of `sendWhenReady`. The owners of other slots release them. */
  close(): void {
    for (const release of this.#waitingResponseReleasers) release();
  }
}

/**
 * The memory for the next response of one read or stream. If `reserve` fails, the owner discards
 * what it has collected and starts again in `onRetry`, so it holds nothing while it waits.
 */
export class ResponseSlot {
  readonly onRetry: () => void;
  readonly #gate: ResponseGate;
  readonly #reservation: Reservation;
  #loadState: 'idle' | 'loading' | 'cancelled' = 'idle';

  constructor(gate: ResponseGate, onRetry: () => void) {
    this.onRetry = onRetry;
    this.#gate = gate;
    this.#reservation = new Reservation(gate.client.memory.responses);
  }

  get reservedBytes(): number {
    return this.#reservation.bytes;
  }

  /** Returns true if at least `bytes` are reserved. Otherwise `onRetry` is called later. */
  reserve(bytes: number): boolean {
    if (this.reservedBytes === 0 && this.#blockIfBehind()) return false;
    if (this.#reservation.tryGrowTo(bytes)) return true;
    this.#reservation.wait(bytes, () => {
      if (!this.#blockIfBehind()) this.onRetry();
    });
    return false;
  }

  /**
   * Loads the files' values, releases the slot and calls `send`, synchronously if they are in
   * memory. `send` must read the values before it returns.
   */
  load(
    files: readonly File[],
    send: (error: ClusterError | null) => void,
    onException: (error: unknown) => void,
  ): void {
    this.#loadState = 'loading';
    const onLoaded = (loadError: ClusterError | null): void => {
      const isCancelled = this.#loadState === 'cancelled';
      this.#loadState = 'idle';
      this.release();
      if (isCancelled) return;
      try {
        send(loadError);
      } catch (error) {
        onException(error);
      }
    };
    // A listing or a watch that catches up would push the frequently read values out of the cache.
    this.#gate.client.node.values.load(files, onLoaded, files.length === 1);
  }

  /** Cancels a wait or a load, and releases the memory once no read from disk needs it. */
  release(): void {
    this.#gate.slotsAwaitingDrain.delete(this);
    if (this.#loadState === 'idle') this.#reservation.release();
    else this.#loadState = 'cancelled';
  }

  #blockIfBehind(): boolean {
    if (this.#gate.hasCapacity()) return false;
    this.#reservation.release();
    this.#gate.slotsAwaitingDrain.add(this);
    return true;
  }
}
