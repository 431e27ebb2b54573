/** The interval between liveness checks of a connection. */
export const livenessTickMs = 250;

/**
 * An idle connection is pinged after two seconds of silence, and is dead after two pings without a
 * response.
 */
const idlePingTicks = [8, 11];
const idleDeadTicks = 14;
/** With a request in flight, the client pings sooner and gives up sooner. */
const promptPingTicks = 2;
const promptDeadTicks = 6;

/**
 * Distinguishes a dead connection from an idle one. A suspended process keeps its sockets open, and
 * a network failure does not close them, so only a received message proves liveness.
 *
 * Time is counted in ticks rather than read from a clock. A stall of this process is then one late
 * tick, and messages that arrived meanwhile are read before the next, so the stall never counts
 * against the node.
 */
export class Liveness {
  #silentTicks = 0;
  /** The silent ticks during which a prompt request was in flight. */
  #awaitingTicks = 0;

  recordActivity(): void {
    this.#silentTicks = 0;
    this.#awaitingTicks = 0;
  }

  /** Advances by one tick. `owed` is true if requests are in flight that need a prompt response. */
  tick(owed: boolean): 'fine' | 'ping' | 'dead' {
    this.#silentTicks += 1;
    this.#awaitingTicks = owed ? this.#awaitingTicks + 1 : 0;
    if (this.#awaitingTicks >= promptDeadTicks || this.#silentTicks >= idleDeadTicks) return 'dead';
    const due =
      idlePingTicks.includes(this.#silentTicks) || this.#awaitingTicks === promptPingTicks;
    return due ? 'ping' : 'fine';
  }
}
