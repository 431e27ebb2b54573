import { readdirSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type Server } from 'node:net';
import { join } from 'node:path';
import { assert, getErrorCode } from '../../base/index.ts';
import { isAlive, readProcess } from './processes.ts';

/**
 * An exclusive machine-wide name. It is held until its process and all that inherit `fd` have
 * exited.
 */
export type MachineLock = {
  /** `null` if the system has no abstract sockets. */
  readonly fd: number | null;
  readonly release: () => void;
};

/**
 * The machine-wide exclusive names that ensure that at most one supervisor and one copy of the
 * program are running.
 */
export const supervisorLockName = (mark: string): string => lockName('keeper', mark);
export const programLockName = (mark: string): string => lockName('program', mark);

/**
 * Use the maximum length, because older Node versions pad a shorter name with zeros and newer ones
 * do not.
 */
const nameLength = 107;
const lockName = (role: string, mark: string): string => `${role} ${mark} `.padEnd(nameLength, '-');

/** The lock returned on systems that lack or forbid abstract sockets. */
const unsupportedLock: MachineLock = { fd: null, release: () => undefined };

/**
 * Acquires `name` by binding an abstract socket, which the kernel releases on exit. Returns `null` if
 * the name is taken.
 */
export async function acquireName(name: string): Promise<MachineLock | null> {
  if (process.platform !== 'linux') return unsupportedLock;
  const server = createServer((socket) => socket.destroy());
  const listenError = await new Promise<unknown>((resolve) => {
    server.once('error', resolve);
    server.listen(`\0${name}`, () => resolve(null));
  });
  if (getErrorCode(listenError) === 'EADDRINUSE') return null;
  if (listenError !== null) return unsupportedLock;
  server.unref();
  return { fd: getServerFd(server), release: () => void server.close() };
}

/**
 * Mutual exclusion for systems without abstract sockets. Each process creates a file in `directory`
 * and then checks for the file of another running process, so of two competitors at least one sees
 * the other. In that case it returns `null`, and the caller should retry later.
 */
export function lockByFile(directory: string): MachineLock | null {
  const own = `claim.${process.pid}.${readProcess(process.pid)?.start}`;
  const remove = (file: string): void => rmSync(join(directory, file), { force: true });
  try {
    writeFileSync(join(directory, own), '', { mode: 0o600 });
  } catch {
    // A full disk must not keep the program from starting.
  }
  for (const file of readdirSync(directory)) {
    const [kind, pid, start = ''] = file.split('.');
    if (kind !== 'claim' || file === own) continue;
    if (isAlive({ pid: Number(pid), start })) {
      remove(own);
      return null;
    }
    remove(file);
  }
  return { fd: null, release: () => remove(own) };
}

/** Node has no public API for this. */
function getServerFd(server: Server): number {
  const { _handle: handle } = server as unknown as { readonly _handle?: { readonly fd?: unknown } };
  assert(typeof handle?.fd === 'number', 'a listening server must have a file descriptor');
  return handle.fd;
}
