// Connects the clients of this process with the clocks of its test clusters.
import type { TestClock } from '../index.ts';

/** The key is global, because a client may come from another copy of the library, such as `doozer-client`. */
const registryKey = Symbol.for('doozer.testClocks');
const scope = globalThis as { [registryKey]?: Map<string, TestClock> };

/** `names` are the cluster's id and addresses. Returns the function that removes the clock again. */
export function registerTestClock(names: readonly string[], clock: TestClock): () => void {
  const registry = scope[registryKey] ?? new Map<string, TestClock>();
  scope[registryKey] = registry;
  for (const name of names) registry.set(name, clock);
  return () => {
    for (const name of names) if (registry.get(name) === clock) registry.delete(name);
  };
}

/** Returns the clock of the test cluster with one of these names, as a client sees it that a test may cut off. */
export function findTestClock(
  names: readonly string[],
  isCutOff: () => boolean,
): TestClock | undefined {
  const registry = scope[registryKey];
  const clock = registry && names.map((name) => registry.get(name)).find(Boolean);
  return clock && { aheadMs: clock.aheadMs, join: (job) => clock.join({ ...job, isCutOff }) };
}
