// V8 sizes its heap for the machine, or for the process's own cgroup. Under a lower limit, such as
// that of a systemd slice, its garbage alone could get the process killed. Nor does it shrink the young
// generation for a small --max-old-space-size.
import { PerformanceObserver } from 'node:perf_hooks';
import { getHeapSpaceStatistics, getHeapStatistics, setFlagsFromString } from 'node:v8';
import { isHeapGrowthChosen, knowsFlags, tunedProcessBytesMin } from './garbage-collection.ts';
import { memoryKnownToV8Bytes, memoryLimits } from './memory.ts';

/** From this size on, V8 chooses its largest young generation anyway. */
const unaffectedProcessBytesMin = 4 * 1024 * 1024 * 1024;
/** The young generation may take this share of the process's memory. */
const youngShare = 1 / 32;
/** Unless the old generation has room for all of the young one, every collection is a full one. */
const youngShareOfHeap = 1 / 4;
/** What V8 allows a heap that it knows to be small. */
const smallHeapGrowthPercent = 30;

/**
 * Makes V8 grow its heap as if it knew this process's memory limits. Changes V8's flags for the whole
 * process if that is needed, and calls `beforeChange` first.
 */
export function fitHeapToHiddenLimit(beforeChange: () => void): void {
  const { heapBytes, processBytes } = memoryLimits();
  const isHidden = processBytes < Math.min(memoryKnownToV8Bytes(), unaffectedProcessBytesMin);
  // The limit counts three semi-spaces, of which the young generation has two.
  const youngBytesMax = ((getHeapStatistics().heap_size_limit - heapBytes) * 2) / 3;
  const fittingBytes = youngShareOfHeap * heapBytes;
  if (!(isHidden || youngBytesMax > fittingBytes) || !knowsFlags()) return;
  beforeChange();
  limitYoungGeneration(isHidden ? Math.min(fittingBytes, youngShare * processBytes) : fittingBytes);
  // A larger process gets its growth from `tuneGarbageCollection`.
  if (isHidden && processBytes < tunedProcessBytesMin && !isHeapGrowthChosen())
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
