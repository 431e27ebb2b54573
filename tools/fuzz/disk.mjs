const { memoryDisk } = await import('../../sim/disk/memory-disk.ts');

/** A mutated size must fail a write, and not exhaust the memory. */
const fileBytesMax = 16 * 1024 * 1024;

/** Returns a disk in memory that holds a copy of `contents`, a map from path to bytes. */
export const createDisk = (contents) => memoryDisk(contents, fileBytesMax);
