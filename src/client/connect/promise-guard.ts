// Implements `PromiseGuard` with V8's promise hooks.
import { setTimeout } from 'node:timers';

/** The steps that a schema leaves behind when it throws may create further promises for this long. */
const abandonedStepsMs = 10_000;

const owned = new WeakSet<Promise<unknown>>();
const created: Promise<unknown>[] = [];
let isInside = false;
/** The open calls share one set of hooks, because each hook runs for every promise of the process. */
let openCount = 0;
let stopHooks = (): void => undefined;

function leave(): void {
  isInside = false;
  for (const promise of created.splice(0)) promise.catch(() => undefined);
}

const guardHooks: Hooks = {
  init: (promise) => {
    if (!isInside) return;
    owned.add(promise);
    created.push(promise);
  },
  before: (promise) => {
    isInside = owned.has(promise);
  },
  after: leave,
};

/** Calls `run`, and marks the promises that it and its continuations create as handled. */
export async function handleAbandonedPromises<Result>(
  run: () => Result | Promise<Result>,
): Promise<Result> {
  if (openCount++ === 0) stopHooks = startHooks(guardHooks);
  const start = async (): Promise<Result> => run();
  // A schema may itself call `getJson`.
  const wasInside = isInside;
  isInside = true;
  const result = start();
  leave();
  isInside = wasInside;
  try {
    return await result;
  } catch (error) {
    openCount++;
    setTimeout(release, abandonedStepsMs).unref();
    throw error;
  } finally {
    release();
  }
}

function release(): void {
  if (--openCount > 0) return;
  stopHooks();
  // No hook will report the end of the current continuation.
  leave();
}

type Hooks = Record<'init' | 'before' | 'after', (promise: Promise<unknown>) => void>;

/** Returns the function that removes the hooks. Other runtimes than Node may have none. */
function startHooks(hooks: Hooks): () => void {
  try {
    const stop = process.getBuiltinModule('node:v8').promiseHooks.createHook(hooks);
    return () => stop();
  } catch {
    return () => undefined;
  }
}
