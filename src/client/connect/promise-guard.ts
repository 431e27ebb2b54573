// Implements `PromiseGuard` with V8's promise hooks.

/** Calls `run`, and marks the promises that it and its continuations create as handled. */
export async function handleAbandonedPromises<Result>(
  run: () => Result | Promise<Result>,
): Promise<Result> {
  const owned = new WeakSet<Promise<unknown>>();
  const created: Promise<unknown>[] = [];
  let isInside = false;
  const leave = (): void => {
    isInside = false;
    for (const promise of created.splice(0)) promise.catch(() => undefined);
  };
  const stop = startHooks({
    init: (promise) => {
      if (!isInside) return;
      owned.add(promise);
      created.push(promise);
    },
    before: (promise) => {
      isInside = owned.has(promise);
    },
    after: leave,
  });
  const start = async (): Promise<Result> => run();
  isInside = true;
  const result = start();
  leave();
  return result.finally(stop);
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
