import { writeFileSync } from 'node:fs';

/**
 * Sets the process name for `killall` and `top`, on Linux only. Setting `process.title` would also
 * overwrite the arguments that `ps` shows.
 */
export function nameProcess(name: 'doozer' | 'doozerd'): void {
  if (process.platform !== 'linux') return;
  try {
    writeFileSync('/proc/self/comm', name);
  } catch {
    // The name is only a convenience, and /proc may not be mounted.
  }
}

/**
 * Masks the `sk=` values in any URIs in `text`. Use it for everything that a user or another
 * process can see.
 */
export const maskSecrets = (text: string): string => text.replaceAll(/(sk=)[^&;\s"']+/gi, '$1***');

/**
 * Masks secrets in the arguments that other users see in `ps`. They are still visible from the
 * start of the process until this call, so passing them in the environment is safer.
 */
export function hideSecrets(): void {
  const shown = [...process.execArgv, ...process.argv.slice(1)];
  if (shown.every((word) => maskSecrets(word) === word)) return;
  // A title longer than the original arguments is truncated, and a shorter one wipes the remainder.
  process.title = [process.argv0, ...shown.map(maskSecrets)].join(' ');
}
