import type { Socket } from 'node:net';
import { limits } from '../../../base/index.ts';
import type { Clock, Logger } from '../../../io/interfaces/index.ts';
import { countUnansweredPackets, toTcpKey } from '../../../io/system/index.ts';

export type DeadClientDetectorDeps = {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly countUnanswered?: typeof countUnansweredPackets;
};

type Silence = { readonly sinceMs: number; readonly packetCount: number };

/** Window probes are up to two minutes apart, so one lost packet must not count as silence. */
const unansweredPacketsMin = 2;

/**
 * Closes the connections of machines that have vanished. TCP keep-alive covers only idle ones: with
 * unacknowledged data, Linux retransmits for a quarter of an hour instead. The machine of a client
 * that reads slowly, or not at all, still acknowledges packets, so that client stays connected.
 */
export class DeadClientDetector {
  readonly #deps: DeadClientDetectorDeps;
  readonly #socketByKey = new Map<string, Socket>();
  #silenceBySocket = new Map<Socket, Silence>();
  #isChecking = false;

  constructor(deps: DeadClientDetectorDeps) {
    this.#deps = deps;
  }

  watch(socket: Socket): void {
    socket.setKeepAlive(true, limits.keepAliveMs);
    // A client on this machine cannot vanish.
    if (socket.remoteAddress === socket.localAddress) return;
    const key = toTcpKey(socket);
    this.#socketByKey.set(key, socket);
    socket.once('close', () => {
      if (this.#socketByKey.get(key) === socket) this.#socketByKey.delete(key);
    });
    if (!this.#isChecking) this.#scheduleCheck();
  }

  #scheduleCheck(): void {
    this.#isChecking = this.#socketByKey.size > 0;
    if (this.#isChecking)
      this.#deps.clock.after(limits.deadClientCheckMs, () => void this.#check());
  }

  async #check(): Promise<void> {
    const { clock, countUnanswered = countUnansweredPackets, logger } = this.#deps;
    const nowMs = clock.now();
    const silenceBySocket = new Map<Socket, Silence>();
    for (const [key, packetCount] of await countUnanswered()) {
      const socket = this.#socketByKey.get(key);
      if (socket === undefined || packetCount < unansweredPacketsMin) continue;
      const before = this.#silenceBySocket.get(socket);
      // An acknowledgement resets the count.
      const sinceMs = before && packetCount >= before.packetCount ? before.sinceMs : nowMs;
      silenceBySocket.set(socket, { sinceMs, packetCount });
      if (nowMs - sinceMs < limits.keepAliveMs) continue;
      logger.debug({ from: socket.remoteAddress ?? null }, "a client's machine does not respond");
      socket.destroy();
    }
    this.#silenceBySocket = silenceBySocket;
    this.#scheduleCheck();
  }
}
