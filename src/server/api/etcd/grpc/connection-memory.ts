import { limits } from '../../../../base/index.ts';
import type { Clock, Timer } from '../../../../io/interfaces/index.ts';
import type { GrpcConnection } from '../../../../protocol/http2/index.ts';
import {
  type ClientMemory,
  type MemoryAccount,
  Reservation,
  SendBufferMeter,
  type Wire,
} from '../../rpc/index.ts';
import { etcdEstimates } from '../index.ts';

export type ConnectionMemoryDeps = {
  readonly account: MemoryAccount;
  readonly clock: Clock;
  readonly http2: GrpcConnection;
  readonly wire: Pick<Wire, 'address' | 'unsentBytes' | 'isSendBufferFull' | 'readProgress'>;
  readonly getAdmittedCallCount: () => number;
  readonly disconnect: (reason: string) => void;
};

const backlogCheckMs = 1000;
/** After this many rounds of resets, a client that keeps leaving streams unread is disconnected. */
const resetRoundsMax = 2;

/** Counts the buffers of one gRPC connection in the node's account, and ends streams that stall it. */
export class ConnectionMemory {
  readonly shares: ClientMemory;
  readonly sendBuffer: SendBufferMeter;
  readonly #deps: ConnectionMemoryDeps;
  readonly #input: Reservation;
  readonly #output: Reservation;
  #backlogTimer: Timer | null = null;
  #resetRoundCount = 0;

  constructor(deps: ConnectionMemoryDeps) {
    const { account, clock, http2, wire } = deps;
    this.#deps = deps;
    this.shares = account.open({
      address: wire.address,
      getReadProgress: () => {
        if (wire.isSendBufferFull)
          return wire.readProgress ?? http2.sentDataBytes - wire.unsentBytes;
        return http2.unsentPartCount === 0 ? null : http2.sentDataBytes;
      },
      getSendProgress: () => http2.getSendProgress(),
      onStalled: deps.disconnect,
    });
    this.#input = new Reservation(this.shares.input);
    this.#output = new Reservation(this.shares.responses);
    this.sendBuffer = new SendBufferMeter(wire, this.shares.responses, clock);
  }

  /**
   * True if no further call may wait for admission. HTTP/2 has no flow control for headers, so
   * waiting calls can exceed the pool. Connections with few of them are refused last.
   */
  get isInputOverdrawn(): boolean {
    const { usedBytes, bytesMax } = this.#deps.account.pools.input;
    if (usedBytes <= limits.etcdInputOverdraftFactor * bytesMax) return false;
    const isExhausted = usedBytes > (limits.etcdInputOverdraftFactor + 0.5) * bytesMax;
    if (!isExhausted && this.#inputBytes <= limits.lightClientBytes) return false;
    return (
      this.#unadmittedStreamCount > 1 ||
      this.#deps.http2.unadmittedInputBytes > limits.lightClientBytes
    );
  }

  updateOutput(): void {
    const { unsentBytes, unsentPartCount } = this.#deps.http2;
    this.#output.setBytes(unsentBytes + unsentPartCount * etcdEstimates.unsentPart);
    if (unsentPartCount > 0)
      this.#backlogTimer ??= this.#deps.clock.after(backlogCheckMs, this.#checkBacklog);
  }

  /** Call it after each attempt to write, and after input, which may have closed streams. */
  update(): void {
    this.#input.setBytes(this.#inputBytes);
    this.updateOutput();
  }

  close(): void {
    this.#backlogTimer?.cancel();
    this.sendBuffer.close();
    this.shares.close();
  }

  get #unadmittedStreamCount(): number {
    return Math.max(0, this.#deps.http2.streamCount - this.#deps.getAdmittedCallCount());
  }

  get #inputBytes(): number {
    return (
      this.#deps.http2.unadmittedInputBytes +
      this.#unadmittedStreamCount * etcdEstimates.unadmittedStream
    );
  }

  /** The account sees only whole connections, but a client can read some streams and ignore others. */
  readonly #checkBacklog = (): void => {
    const { http2 } = this.#deps;
    const { input, requests, results, responses } = this.shares;
    this.#backlogTimer = null;
    http2.checkBacklog(this.#deps.wire.isSendBufferFull);
    this.updateOutput();
    const isNeeded = [input, requests, results, responses].some(
      ({ isShareOrPoolFull: isFull, usedBytes }) =>
        isFull && usedBytes > limits.guaranteedClientBytes,
    );
    if (isNeeded) this.#resetUnreadStreams();
    else this.#resetRoundCount = 0;
    this.update();
  };

  #resetUnreadStreams(): void {
    const { account, disconnect, http2, wire } = this.#deps;
    const bytes = http2.resetUnreadStreams(limits.stallMs / backlogCheckMs);
    if (bytes === 0) return;
    const reason = 'the client is not reading some of its gRPC streams, which were reset';
    account.logStalled(wire.address, bytes, reason);
    if (++this.#resetRoundCount > resetRoundsMax) disconnect(reason);
  }
}
