import { limits } from '../../../base/index.ts';
import type { Scan } from '../../../core/tree/index.ts';
import type { Clock } from '../../../io/interfaces/index.ts';

/**
 * The number of steps between clock reads. The slowest step, one glob match, takes about a
 * millisecond.
 */
const stepsPerClockRead = 8;
/** The cost of starting or resuming a task, in steps. */
const taskSteps = 8;

/**
 * The budget that a task may use before it has to pause. Time limits a slice on a real node; steps
 * limit it in the simulator, whose clock does not advance during a callback.
 */
export class Slice {
  readonly #clock: Clock;
  readonly #stepsMax: number;
  readonly #startMs: number;
  #steps = 0;
  #stepsAtClockRead = 0;
  #isExhausted = false;

  constructor(clock: Clock, stepsMax: number) {
    this.#clock = clock;
    this.#stepsMax = stepsMax;
    this.#startMs = clock.now();
  }

  get isExhausted(): boolean {
    return this.#isExhausted;
  }

  /**
   * How much of the budget was used, where 1 is a whole time slice. A slow step can take it above
   * 1.
   */
  get usedFraction(): number {
    const time = (this.#clock.now() - this.#startMs) / limits.scanSliceMs;
    return Math.max(time, this.#steps / this.#stepsMax);
  }

  spend(steps: number): void {
    this.#steps += steps;
    if (this.#steps >= this.#stepsMax) this.#isExhausted = true;
    else if (this.#steps - this.#stepsAtClockRead >= stepsPerClockRead) {
      this.#stepsAtClockRead = this.#steps;
      this.#isExhausted ||= this.#clock.now() - this.#startMs >= limits.scanSliceMs;
    }
  }

  /** Advances `scan` by at least one step, until it returns or the time slice is used up. */
  run<T>(scan: Scan<T>): IteratorResult<number, T> {
    for (;;) {
      const step = scan.next();
      // The last step has no stated cost, but its time counts.
      this.spend(step.done === true ? stepsPerClockRead : step.value);
      if (step.done === true) return step;
      if (this.#isExhausted) return step;
    }
  }
}

/**
 * Work that can pause. `slice` runs it for one time slice and returns true if more remains. It must
 * handle its own exceptions.
 */
export type Task = { readonly runSlice: (slice: Slice) => boolean };

/**
 * The task queue of one connection. Its tasks take turns within that connection's share of the
 * time.
 */
export type Lane = {
  /**
   * Queues `task`. Runs its first time slice immediately if the queue is empty and this event loop
   * iteration has time left.
   */
  readonly start: (task: Task) => void;
  /** Like `start`, but never runs anything before it returns. */
  readonly enqueue: (task: Task) => void;
  readonly cancel: (task: Task) => void;
};

/** An empty set is replaced, so that it retains no finished tasks. See `ShortLivedSet`. */
type TaskQueue = { tasks: Set<Task> };

/**
 * Runs reads in time slices, so that none blocks the event loop. Each connection has a task queue,
 * called a lane. In one event loop iteration, new tasks on empty lanes get `limits.scanSlices`
 * slices, and lanes with unfinished tasks get as many, round-robin. So a short read does not wait
 * behind long ones, and a connection with many tasks gets no more time than one with a single task.
 */
export class Scheduler {
  readonly #clock: Clock;
  readonly #sliceSteps: number;
  /** The task queues of connections with unfinished tasks, in the order in which they run next. */
  #waitingLanes = new Set<TaskQueue>();
  readonly #priorityLanes: TaskQueue[] = [];
  /** The time slices that new tasks have used in this event loop iteration. */
  #slicesUsedByNewTasks = 0;
  #isInsideSlice = false;
  #isScheduled = false;

  /** @param sliceSteps  lower than the default in the simulator, so that small trees need many slices. */
  constructor(clock: Clock, sliceSteps: number = limits.scanSliceSteps) {
    this.#clock = clock;
    this.#sliceSteps = sliceSteps;
  }

  createLane(): Lane {
    return this.#toLane({ tasks: new Set() });
  }

  /**
   * Creates a permanent lane for work that all clients share, and wait for. In every iteration, it
   * runs first, and may use as much time as all other lanes together.
   */
  createPriorityLane(): Lane {
    const queue = { tasks: new Set<Task>() };
    this.#priorityLanes.push(queue);
    return this.#toLane(queue);
  }

  #toLane(queue: TaskQueue): Lane {
    return {
      start: (task) => this.#start(queue, task),
      enqueue: (task) => this.#enqueue(queue, task),
      cancel: (task) => {
        if (queue.tasks.delete(task) && queue.tasks.size === 0) this.#waitingLanes.delete(queue);
      },
    };
  }

  #start(queue: TaskQueue, task: Task): void {
    const hasTime = !this.#isInsideSlice && this.#slicesUsedByNewTasks < limits.scanSlices;
    const runsNow = hasTime && queue.tasks.size === 0;
    queue.tasks.add(task);
    this.#schedule();
    if (runsNow) this.#slicesUsedByNewTasks += this.#runLaneSlice(queue);
    else this.#waitingLanes.add(queue);
  }

  #enqueue(queue: TaskQueue, task: Task): void {
    queue.tasks.add(task);
    this.#waitingLanes.add(queue);
    this.#schedule();
  }

  /**
   * Runs one time slice for a connection's task queue, and returns how much of the slice was used.
   */
  #runLaneSlice(queue: TaskQueue): number {
    const { tasks } = queue;
    const slice = new Slice(this.#clock, this.#sliceSteps);
    this.#isInsideSlice = true;
    try {
      for (const task of tasks) {
        slice.spend(taskSteps);
        const hasMore = task.runSlice(slice);
        // A task that was cancelled during its own slice stays cancelled.
        if (tasks.delete(task) && hasMore) tasks.add(task);
        if (slice.isExhausted) break;
      }
    } finally {
      this.#isInsideSlice = false;
    }
    this.#waitingLanes.delete(queue);
    if (tasks.size > 0) this.#waitingLanes.add(queue);
    else queue.tasks = new Set();
    return slice.usedFraction;
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#clock.soon(() => this.#iterate());
  }

  #iterate(): void {
    this.#isScheduled = false;
    this.#slicesUsedByNewTasks = 0;
    let usedByPriorityLanes = 0;
    for (const queue of this.#priorityLanes)
      if (queue.tasks.size > 0) usedByPriorityLanes += this.#runLaneSlice(queue);
    let usedByOthers = 0;
    for (const queue of this.#waitingLanes) {
      usedByOthers += this.#runLaneSlice(queue);
      if (usedByPriorityLanes + usedByOthers >= limits.scanSlices) break;
    }
    // One slow step, such as encoding a large value, can take the time of many slices.
    for (const queue of this.#priorityLanes)
      while (queue.tasks.size > 0 && usedByPriorityLanes < usedByOthers)
        usedByPriorityLanes += this.#runLaneSlice(queue);
    if (this.#waitingLanes.size > 0) this.#schedule();
    else this.#waitingLanes = new Set();
  }
}

/**
 * Runs `scan` in time slices on a connection's task queue. Exactly one callback is called, unless
 * the returned function cancels the scan first.
 */
export function runScan<T>(
  lane: Lane,
  scan: Scan<T>,
  done: (result: T) => void,
  onException: (error: unknown) => void,
): () => void {
  const task: Task = {
    runSlice: (slice) => {
      try {
        const step = slice.run(scan);
        if (step.done !== true) return true;
        done(step.value);
      } catch (error) {
        onException(error);
      }
      return false;
    },
  };
  lane.start(task);
  return () => lane.cancel(task);
}
