// Allocates disk space without writing it. Node has no `fallocate`, so this calls the C library.
import { createRequire } from 'node:module';
import { promisify } from 'node:util';
import { isMainThread } from 'node:worker_threads';
import type * as Koffi from 'koffi';

type Fallocate = (fd: number, mode: number, offset: number, length: number) => Promise<number>;

/** `undefined` until the first use, and `null` if the function is not available. */
let fallocate: Fallocate | null | undefined;

/** Allocates the first `size` bytes of a file. Returns false if that fails, for whatever reason. */
export async function tryAllocate(descriptor: number, size: number): Promise<boolean> {
  if (fallocate === undefined) fallocate = loadFallocate();
  return (await fallocate?.(descriptor, 0, 0, size).catch(() => -1)) === 0;
}

function loadFallocate(): Fallocate | null {
  // The size of `off_t` is only known for these processors.
  if (process.platform !== 'linux' || !['x64', 'arm64'].includes(process.arch)) return null;
  // The thread of an embedded node can be terminated during the call.
  if (!isMainThread) return null;
  try {
    // A bundler would follow an `import` into the native addon.
    const require = createRequire(import.meta.url);
    const { load }: typeof Koffi = require('koffi');
    return promisify(
      load(null).func('int fallocate(int, int, int64_t, int64_t)').async,
    ) as Fallocate;
  } catch {
    return null;
  }
}
