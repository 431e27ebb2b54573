import { readdirSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type Server } from 'node:net';
import { join } from 'node:path';
import { assert, errorCodeOf } from '../../base/index.ts';
import { isAlive, processAt } from './processes.ts';

/** A name that one process, and who inherits `fd` from it, has on this machine until they have all ended. */
export type Claim = {
  /** `null`: this system has no such names. */
  readonly fd: number | null;
  readonly release: () => void;
};

/** The name that only one keeper of a run has, and the one that only one program has. */
export const keeperName = (mark: string): string => nameOf('keeper', mark);
export const programName = (mark: string): string => nameOf('program', mark);

/** As long as such a name can be: older Nodes fill it up with zeros, newer ones do not, and they must agree. */
const nameLength = 107;
const nameOf = (what: string, mark: string): string => `${what} ${mark} `.padEnd(nameLength, '-');

/** What stands for a name on systems that have none, or do not allow them. */
const noNames: Claim = { fd: null, release: () => undefined };

/** An abstract socket, which the kernel takes back. `null`: others have it. */
export async function claim(name: string): Promise<Claim | null> {
  if (process.platform !== 'linux') return noNames;
  const server = createServer((socket) => socket.destroy());
  const refusal = await new Promise<unknown>((resolve) => {
    server.once('error', resolve);
    server.listen(`\0${name}`, () => resolve(null));
  });
  if (errorCodeOf(refusal) === 'EADDRINUSE') return null;
  if (refusal !== null) return noNames;
  server.unref();
  return { fd: fdOf(server), release: () => void server.close() };
}

/**
 * Mutual exclusion for systems without abstract sockets. Each candidate creates a file in `directory` and then looks for the
 * file of another running process, so of two candidates at least one sees the other. Returns `null` then: retry later.
 */
export function claimByFile(directory: string): Claim | null {
  const own = `claim.${process.pid}.${processAt(process.pid)?.start}`;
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

/** Node has no public name for it. */
function fdOf(server: Server): number {
  const { _handle: handle } = server as unknown as { readonly _handle?: { readonly fd?: unknown } };
  assert(typeof handle?.fd === 'number', 'a server that listens has a file descriptor');
  return handle.fd;
}
