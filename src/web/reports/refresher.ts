import { limits } from '../../base/index.ts';

/** Repeats a read while the page is visible. The pause grows with the read's duration, to spare the node. */
export class Refresher {
  readonly #read: () => Promise<void>;
  readonly #getIntervalMs: () => number;
  #timer = 0;
  #isRunning = false;
  #isRequested = false;

  /** `read` handles its own errors. */
  constructor(read: () => Promise<void>, getIntervalMs: () => number) {
    this.#read = read;
    this.#getIntervalMs = getIntervalMs;
    document.addEventListener('visibilitychange', () => {
      if (!document.hidden && this.#timer !== 0) this.refresh();
    });
  }

  /** Reads after `delayMs`, or as soon as the running read has ended. */
  refresh(delayMs = 0): void {
    this.#isRequested = this.#isRunning;
    clearTimeout(this.#timer);
    if (this.#isRunning) return;
    this.#timer = setTimeout(() => void this.#run(), delayMs);
  }

  async #run(): Promise<void> {
    const startMs = performance.now();
    this.#isRunning = true;
    await this.#read();
    this.#isRunning = false;
    const restMs = Math.min(
      (performance.now() - startMs) * limits.webTickShare,
      limits.webPauseMsMax,
    );
    if (this.#isRequested) this.refresh();
    else if (!document.hidden) this.refresh(Math.max(this.#getIntervalMs(), restMs));
  }
}
