// V8 sizes its heap for the machine, or for the process's own cgroup. Under a lower limit, such as
// that of a systemd slice, its garbage alone could get the process killed.
import { PerformanceObserver } from 'node:perf_hooks';
import { getHeapSpaceStatistics, setFlagsFromString } from 'node:v8';
import { isHeapGrowthChosen, knowsFlags, tunedProcessBytesMin } from './garbage-collection.ts';
import { memoryKnownToV8Bytes, memoryLimits } from './memory.ts';

/** From this size on, V8 chooses its largest young generation anyway. */
const unaffectedProcessBytesMin = 4 * 1024 * 1024 * 1024;
/** The young generation may take this share of the process's memory. */
const youngShare = 1 / 32;
/** What V8 allows a heap that it knows to be small. */
const smallHeapGrowthPercent = 30;

/**
 * Makes V8 grow its heap as if it knew this process's memory limit. Changes V8's flags for the whole
 * process if that is needed, and calls `beforeChange` first.
 */
export function fitHeapToHiddenLimit(beforeChange: () => void): void {
  const { processBytes } = memoryLimits();
  if (processBytes >= Math.min(memoryKnownToV8Bytes(), unaffectedProcessBytesMin)) return;
  if (!knowsFlags()) return;
  beforeChange();
  limitYoungGeneration(youngShare * processBytes);
  // A larger process gets its growth from `tuneGarbageCollection`.
  if (processBytes < tunedProcessBytesMin && !isHeapGrowthChosen())
    setFlagsFromString(`--heap-growing-percent=${smallHeapGrowthPercent}`);
}

/** V8 reads its maximum only at startup, but reads the factor whenever it would grow. */
function limitYoungGeneration(bytesMax: number): void {
  let factor = 2;
  const update = (): void => {
    const young = getHeapSpaceStatistics().find((space) => space.space_name === 'new_space');
    // The generation has two halves, and `space_size` counts the idle one only at times.
    const bytes =
      young === undefined ? 0 : 2 * (young.space_used_size + young.space_available_size);
    const allowed = 2 * bytes <= bytesMax ? 2 : 1;
    if (allowed !== factor) setFlagsFromString(`--semi-space-growth-factor=${allowed}`);
    factor = allowed;
  };
  update();
  new PerformanceObserver(update).observe({ entryTypes: ['gc'] });
}
