// Allocates disk space without writing it, and finds out whether it is shared. Node has neither
// `fallocate` nor `ioctl`, so this calls the C library.
import { createRequire } from 'node:module';
import { promisify } from 'node:util';
import { isMainThread } from 'node:worker_threads';
import type * as Koffi from 'koffi';

type Libc = {
  readonly fallocate: (fd: number, mode: number, offset: number, length: number) => Promise<number>;
  readonly ioctl: (fd: number, request: number, argument: Buffer) => Promise<number>;
};

/** FALLOC_FL_KEEP_SIZE */
const keepSize = 1;

/** FS_IOC_FIEMAP, with the layouts of `struct fiemap` and `struct fiemap_extent`. */
const fiemap = { request: 0xc020660b, bytes: 32, lengthAt: 8, mappedAt: 20, capacityAt: 24 };
const extent = { bytes: 56, lengthAt: 16, flagsAt: 40, sharedFlag: 0x2000 };
/** Enough for a MiB in blocks of 4 KiB. */
const extentsMax = 256;

/** `undefined` until the first use, and `null` if the functions are not available. */
let libc: Libc | null | undefined;

/** Allocates the first `size` bytes of a file. Returns false if that fails, for whatever reason. */
export const tryAllocate = (descriptor: number, size: number): Promise<boolean> =>
  succeeds(({ fallocate }) => fallocate(descriptor, 0, 0, size));

/** Like `tryAllocate`, but does not extend the file. */
export const tryReserve = (descriptor: number, size: number): Promise<boolean> =>
  succeeds(({ fallocate }) => fallocate(descriptor, keepSize, 0, size));

/** Sums those of a file's first extents that are not shared. Returns `null` if that is unknown. */
export async function measureUnsharedBytes(descriptor: number): Promise<number | null> {
  const map = Buffer.alloc(fiemap.bytes + extentsMax * extent.bytes);
  map.writeBigUInt64LE(2n ** 64n - 1n, fiemap.lengthAt);
  map.writeUInt32LE(extentsMax, fiemap.capacityAt);
  if (!(await succeeds(({ ioctl }) => ioctl(descriptor, fiemap.request, map)))) return null;
  let bytes = 0;
  for (let i = 0; i < map.readUInt32LE(fiemap.mappedAt); i++) {
    const at = fiemap.bytes + i * extent.bytes;
    if ((map.readUInt32LE(at + extent.flagsAt) & extent.sharedFlag) === 0)
      bytes += Number(map.readBigUInt64LE(at + extent.lengthAt));
  }
  return bytes;
}

async function succeeds(call: (libc: Libc) => Promise<number>): Promise<boolean> {
  if (libc === undefined) libc = loadLibc();
  return libc !== null && (await call(libc).catch(() => -1)) === 0;
}

function loadLibc(): Libc | null {
  // The size of `off_t` and the number of the request are only known for these processors. Both
  // also pass the variadic argument of `ioctl` like a fixed one.
  if (process.platform !== 'linux' || !['x64', 'arm64'].includes(process.arch)) return null;
  // The thread of an embedded node can be terminated during the call.
  if (!isMainThread) return null;
  try {
    // A bundler would follow an `import` into the native addon.
    const require = createRequire(import.meta.url);
    const { load }: typeof Koffi = require('koffi');
    const library = load(null);
    const bind = (declaration: string) => promisify(library.func(declaration).async);
    return {
      fallocate: bind('int fallocate(int, int, int64_t, int64_t)'),
      ioctl: bind('int ioctl(int, unsigned long, void *)'),
    } as Libc;
  } catch {
    return null;
  }
}
