// A probe loaded into the measured node (node --import). Replies to each IPC message with the heap
// allocation and GC pauses since the previous message.
import { GCProfiler, getHeapStatistics } from 'node:v8';

let profiler = null;
let usedBefore = 0;

process.on('message', () => {
  const used = getHeapStatistics().used_heap_size;
  const collections = profiler?.stop().statistics ?? [];
  const freed = collections.reduce(
    (sum, { beforeGC, afterGC }) =>
      sum + beforeGC.heapStatistics.usedHeapSize - afterGC.heapStatistics.usedHeapSize,
    0,
  );
  const young = collections.filter(({ gcType }) => gcType === 'Scavenge');
  process.send?.({
    heapBytes: used - usedBefore + freed,
    collectionsMs: young.map(({ cost }) => cost / 1000),
  });
  profiler = new GCProfiler();
  profiler.start();
  usedBefore = getHeapStatistics().used_heap_size;
});
process.channel?.unref();
