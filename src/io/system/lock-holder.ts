// The contents of a lock file, which describe the process that holds the lock on a directory. Older
// releases identify that process only by `pid`, `started` and `boot`, and do not renew the file.
import { readFile } from 'node:fs/promises';
import { hostname } from 'node:os';
import { dirname } from 'node:path';
import { ClusterError } from '../../base/index.ts';
import { systemErrorCode } from './failure.ts';

/** Returns the lock file contents for this process. `lock` is a token that makes them unique. */
export async function describeSelf(lock: string, place: string): Promise<string> {
  const fields = {
    pid: process.pid,
    started: await readStartTime(process.pid),
    boot: await readBootId(),
    lock,
    host: hostname(),
    since: new Date().toISOString(),
    place,
  };
  return Object.entries(fields)
    .map(([name, value]) => `${name} ${value}\n`)
    .join('');
}

export const parseLockScope = (holder: string): string => readField(holder, 'place');

/**
 * Creates the ERR_LOCKED error from a lock file's contents. `holder` is `null` if the file is
 * missing.
 */
export function lockedError(path: string, holder: string | null): ClusterError {
  const directory = dirname(path);
  if (holder === null) {
    const reason = 'its lock file was removed, by another process or manually';
    return new ClusterError('ERR_LOCKED', `Cannot use directory "${directory}": ${reason}`);
  }
  const pid = readField(holder, 'pid');
  const [host, since] = [readField(holder, 'host'), readField(holder, 'since')];
  const where = host && `, on host "${host}" since ${since}`;
  const isThisProcess = pid === String(process.pid) && host === hostname();
  // The lock file is empty while it is being created.
  const holderName = pid === '' ? 'another process' : `process ${pid}`;
  const stopTarget = isThisProcess ? 'the other node in this process' : 'that process';
  return new ClusterError(
    'ERR_LOCKED',
    `Cannot use directory "${directory}": ${holderName} holds it${where}; stop ${stopTarget} or choose another directory`,
  );
}

/**
 * Returns true if an older release wrote the lock file. Its holder can only be checked against the
 * locally visible processes.
 */
export const isLegacyLock = (holder: string): boolean =>
  readField(holder, 'pid') !== '' && readField(holder, 'since') === '';

export async function isAlive(holder: string): Promise<boolean> {
  const pid = Number(readField(holder, 'pid'));
  if (!Number.isSafeInteger(pid) || pid <= 0) return false;
  if (readField(holder, 'boot') !== (await readBootId())) return false;
  try {
    process.kill(pid, 0);
  } catch (error) {
    // EPERM means that the process exists but belongs to another user.
    if (systemErrorCode(error) !== 'EPERM') return false;
  }
  return readField(holder, 'started') === (await readStartTime(pid));
}

const readField = (text: string, name: string): string =>
  text
    .split('\n')
    .find((line) => line.startsWith(`${name} `))
    ?.slice(name.length + 1) ?? '';

/**
 * Returns the process's start time in ticks since boot, an empty string without /proc, or `never`
 * for a zombie.
 */
async function readStartTime(pid: number): Promise<string> {
  const stat = (await readOrNull(`/proc/${pid}/stat`)) ?? '';
  // The second field is the command in parentheses and may contain any character. `state` is the
  // third field and `starttime` the 22nd.
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  return fields[0] === 'Z' || fields[0] === 'X' ? 'never' : (fields[19] ?? '');
}

export const readBootId = async (): Promise<string> =>
  ((await readOrNull('/proc/sys/kernel/random/boot_id')) ?? '').trim();

async function readOrNull(path: string): Promise<string | null> {
  try {
    return await readFile(path, 'utf8');
  } catch (error) {
    if (['ENOENT', 'ESRCH'].includes(systemErrorCode(error))) return null;
    throw error;
  }
}
