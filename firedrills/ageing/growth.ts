import type { Usage } from '../support/usage.ts';

/** `diskBytes` is the use of the disk of the process's machine. */
export type Sample = Usage & { readonly diskBytes: number };

const mib = 2 ** 20;

/** The noise of each figure. The applications also add about 1 MiB of files. */
const slack: Sample = {
  diskBytes: 64 * mib,
  heapBytes: 2 * mib,
  bufferBytes: 4 * mib,
  descriptors: 8,
};

/**
 * Returns the figures whose lowest value in the last quarter is above their highest in the second.
 * The first quarter fills the caches, and a node's log rises and falls between snapshots.
 */
export function findGrowth(samples: readonly Sample[]): string[] {
  const quarter = Math.floor(samples.length / 4);
  return (Object.keys(slack) as (keyof Sample)[]).flatMap((figure) => {
    const values = samples.map((sample) => sample[figure]);
    const before = Math.max(...values.slice(quarter, 2 * quarter));
    const after = Math.min(...values.slice(-quarter));
    return after > before + slack[figure] ? `${figure} rose from ${before} to ${after}` : [];
  });
}

export const formatUsage = ({ bufferBytes, descriptors, heapBytes }: Usage): string =>
  `${(heapBytes / mib).toFixed(1)}+${Math.round(bufferBytes / mib)}/${descriptors}`;
