import { readFileSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import type { Alarms } from '../../core/health/index.ts';
import { systemErrorCode } from './failure.ts';

/**
 * Returns this process's limit on open files, or `null` if it is unknown or unlimited. Node raises
 * the soft limit to the hard limit before it runs any script.
 */
export function openFilesMax(): number | null {
  try {
    const match = /^Max open files +([0-9]+)/m.exec(readFileSync('/proc/self/limits', 'latin1'));
    return match === null ? null : Number(match[1]);
  } catch {
    return null;
  }
}

const alarmName = 'open-files';
const retryMs = 50;

/** A module-level variable, because the limit on file descriptors applies to the whole process. */
let alarms: Pick<Alarms, 'raise' | 'clear'> | null = null;

/** Sets the alarms to raise while a disk operation waits for a file descriptor. */
export const setOpenFilesAlarms = (to: typeof alarms): void => {
  alarms = to;
};

export const isOutOfFiles = (error: unknown): boolean =>
  ['EMFILE', 'ENFILE'].includes(systemErrorCode(error));

/**
 * Calls `open`, retrying while the process or the system is out of file descriptors. Such a failure
 * has no side effects and is not a disk error.
 */
export async function retryWhileOutOfFiles<T>(open: () => Promise<T>): Promise<T> {
  for (let waited = false; ; waited = true) {
    try {
      const opened = await open();
      if (waited) alarms?.clear(alarmName);
      return opened;
    } catch (error) {
      if (!isOutOfFiles(error)) throw error;
      alarms?.raise({
        name: alarmName,
        cause: `disk operations are waiting: ${systemErrorCode(error) === 'EMFILE' ? 'this process' : 'this machine'} has too many files open`,
        next: 'stop programs that leave connections or files open, or raise the limit on open files (LimitNOFILE=, ulimit -n, fs.file-max)',
      });
    }
    await pause(retryMs);
  }
}
