// A simulated world with a driver, for tests.
import { SimProcess } from '../../sim/process.ts';
import { World } from '../../sim/world.ts';

export class Stage {
  readonly world: World;
  /** The trace lines so far. */
  readonly lines: string[] = [];

  constructor(seed = 1) {
    this.world = new World(seed);
    this.world.setTraceListener((line) => this.lines.push(line));
  }

  process(): SimProcess {
    return new SimProcess(this.world);
  }

  /** Runs the next action. Returns false if none is scheduled. */
  protected step(): boolean {
    return this.world.step();
  }

  /** Runs the simulation until the condition holds, as `tools/sim/drive.mjs` does. */
  async until(condition: () => boolean, withinMs = 60_000): Promise<void> {
    const endMs = this.world.nowMs + withinMs;
    let isOver = false;
    let failure: unknown = null;
    const step = (): void => {
      if (isOver) return;
      try {
        isOver = condition();
        if (isOver || (this.world.nowMs <= endMs && this.step())) return;
        const lines = this.lines.slice(-Number(process.env['LINES'] ?? 40)).join('\n');
        throw new Error(
          `the condition does not hold after ${this.world.nowMs} simulated ms: ${condition}\n${lines}`,
        );
      } catch (error) {
        isOver = true;
        failure = error;
      }
    };
    while (!isOver) {
      for (let i = 0; i < 64; i++) setImmediate(step);
      await new Promise((resolve) => setImmediate(resolve));
    }
    if (failure !== null) throw failure;
  }

  async pass(ms: number): Promise<void> {
    let isOver = false;
    this.world.after(ms, () => {
      isOver = true;
    });
    await this.until(() => isOver, ms);
  }

  /** Runs the simulation until the promise settles. */
  async done<T>(promise: Promise<T>): Promise<T> {
    let isDone = false;
    const end = (): void => {
      isDone = true;
    };
    promise.then(end, end);
    await this.until(() => isDone);
    return promise;
  }
}
