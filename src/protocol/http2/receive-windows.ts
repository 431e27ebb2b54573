import { limits } from '../../base/index.ts';
import type { ControlFrames } from './control-frames.ts';
import { defaultWindowBytes } from './frames.ts';

/**
 * The flow control that all streams of a connection share for their input.
 *
 * The connection's window is never withheld. That would stop keep-alives, and the rest of admitted
 * messages, whose memory the others wait for. New streams get a smaller window instead, and the
 * connection's window only bounds what is in transit until the client learns of that.
 */
export class ReceiveWindows {
  initialStreamWindow: number = limits.http2StreamWindowBytes;
  readonly #controlFrames: ControlFrames;
  #connectionWindow = defaultWindowBytes;

  constructor(controlFrames: ControlFrames) {
    this.#controlFrames = controlFrames;
  }

  onData(frameBytes: number): void {
    this.#connectionWindow -= frameBytes;
    this.openConnectionWindow(0);
  }

  /** Refills the connection's window if it is half used, or too small for `admittedBytes`. */
  openConnectionWindow(admittedBytes: number): void {
    const increment = limits.http2ConnectionWindowBytes + admittedBytes - this.#connectionWindow;
    if (increment < limits.http2ConnectionWindowBytes / 2) return;
    this.#controlFrames.queueWindowUpdate(0, increment);
    this.#connectionWindow += increment;
  }

  /** Adapts the initial window to the input that waits. Returns true if all streams' windows shrank. */
  adapt(waitingBytes: number): boolean {
    const isThrottled = this.initialStreamWindow < limits.http2StreamWindowBytes;
    const shouldThrottle = waitingBytes > (isThrottled ? 0 : limits.lightClientBytes);
    if (shouldThrottle === isThrottled) return false;
    this.initialStreamWindow = shouldThrottle
      ? limits.http2ThrottledWindowBytes
      : limits.http2StreamWindowBytes;
    this.#controlFrames.queueInitialWindow(this.initialStreamWindow);
    return shouldThrottle;
  }
}
