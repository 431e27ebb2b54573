/** The interval between liveness checks of a connection. */
export const beatMs = 250;

/**
 * An idle connection is pinged after two seconds of silence, and is dead after two pings without a
 * response.
 */
const idlePingBeats = [8, 11];
const idleDeadBeats = 14;
/** With a request in flight, the client pings sooner and gives up sooner. */
const promptPingBeats = 2;
const promptDeadBeats = 6;

/**
 * Distinguishes a dead connection from an idle one. A suspended process keeps its sockets open, and
 * a network failure does not close them, so only a received message proves liveness.
 *
 * Time is counted in ticks rather than read from a clock. A stall of this process is then one late
 * tick, and messages that arrived meanwhile are read before the next, so the stall never counts
 * against the node.
 */
export class Liveness {
  #quietBeats = 0;
  /** The silent ticks during which a prompt request was in flight. */
  #owedBeats = 0;

  heard(): void {
    this.#quietBeats = 0;
    this.#owedBeats = 0;
  }

  /** Advances by one tick. `owed` is true if requests are in flight that need a prompt response. */
  beat(owed: boolean): 'fine' | 'ping' | 'dead' {
    this.#quietBeats += 1;
    this.#owedBeats = owed ? this.#owedBeats + 1 : 0;
    if (this.#owedBeats >= promptDeadBeats || this.#quietBeats >= idleDeadBeats) return 'dead';
    const due = idlePingBeats.includes(this.#quietBeats) || this.#owedBeats === promptPingBeats;
    return due ? 'ping' : 'fine';
  }
}
