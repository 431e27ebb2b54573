// Measures what processes retain after a full garbage collection.
import { readdirSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { setImmediate } from 'node:timers/promises';
import { getHeapSpaceStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

export type Usage = {
  /** Without machine code, which comes and goes with the optimiser. */
  readonly heapBytes: number;
  readonly bufferBytes: number;
  readonly descriptors: number;
};

let collectGarbage: (() => void) | undefined;

export async function measureOwnUsage(): Promise<Usage> {
  if (collectGarbage === undefined) {
    setFlagsFromString('--expose-gc');
    collectGarbage = runInNewContext('gc') as () => void;
  }
  // Buffers are freed only after the collection that finds them dead.
  for (let round = 0; round < 2; round++) {
    await setImmediate();
    collectGarbage();
  }
  const spaces = getHeapSpaceStatistics().filter(
    ({ space_name }) => !/code|trusted/.test(space_name),
  );
  return {
    heapBytes: spaces.reduce((sum, { space_used_size }) => sum + space_used_size, 0),
    bufferBytes: process.memoryUsage().arrayBuffers,
    descriptors: readdirSync('/dev/fd').length,
  };
}

/** Returns the variables that make a process and its children measurable by `measureProbes`. */
export const createProbeEnv = (directory: string): Record<string, string> => ({
  NODE_OPTIONS: `--import=${new URL('usage-probe.ts', import.meta.url).href}`,
  USAGE_PROBES: directory,
});

/** Returns the usage of each running process, by its machine, role and pid. */
export async function measureProbes(directory: string): Promise<Map<string, Usage>> {
  const usages = new Map<string, Usage>();
  for (const name of readdirSync(directory)) {
    // A process that was killed leaves its socket behind.
    const usage = await json(connect(join(directory, name))).catch(() => null);
    if (usage !== null) usages.set(name, usage as Usage);
  }
  return usages;
}

/** Stops V8 from adding and dropping compiled code, whose data would hide a small leak. */
export function steadyHeap(): void {
  for (const flag of ['opt', 'maglev', 'flush-bytecode', 'lazy-feedback-allocation'])
    setFlagsFromString(`--no-${flag}`);
  setFlagsFromString('--always-sparkplug');
}
