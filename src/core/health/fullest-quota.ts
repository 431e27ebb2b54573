type Quota = { readonly usedBytes: number; readonly quotaBytes: number };

/** Below this share, the memory quota is no concern, and a list in its order would only look unsorted. */
const rankingShareMin = 0.5;

/** Returns true if directories should be ranked by memory rather than by size, because that quota is the fuller one. */
export function shouldRankByMemory(memory: Quota | null, disk: Quota | null): boolean {
  if (memory === null || disk === null) return false;
  const share = memory.usedBytes / memory.quotaBytes;
  return share >= rankingShareMin && share > disk.usedBytes / disk.quotaBytes;
}
