// Reads the kernel's socket tables in /proc/net.
import { createReadStream } from 'node:fs';
import { createInterface } from 'node:readline';
import { drainMarkerPorts } from '../../core/services/index.ts';

type SelectInode = (fields: readonly string[]) => string | undefined;

const parsePort = (address: string): number => Number.parseInt(address.split(':')[1] ?? '', 16);

/** Returns true if a gateway signals that it has requests in flight at `port`. */
export async function hasDrainMarker(port: number): Promise<boolean> {
  const markers = await tcpSockets(([, local = '', remote = '', state, , , , , , inode]) => {
    const index = parsePort(remote) - drainMarkerPorts.first;
    // With TCP_DEFER_ACCEPT, a connection without data stays in SYN_RECV.
    const isOpen = state === '01' || state === '03';
    const isMarker = index >= 0 && index < drainMarkerPorts.count;
    return isOpen && isMarker && parsePort(local) === port ? inode : undefined;
  });
  return markers.length > 0;
}

/** Returns the listening sockets on `port`, or on any port if it is `null`. */
export function tcpListeners(port: number | null): Promise<readonly string[]> {
  const select = ([, local = '', , state, , , , , , inode]: readonly string[]) => {
    const isOnPort = port === null || parsePort(local) === port;
    return state === '0A' && isOnPort ? inode : undefined;
  };
  return tcpSockets(select);
}

async function tcpSockets(select: SelectInode): Promise<readonly string[]> {
  return [...(await socketsIn('tcp', select)), ...(await socketsIn('tcp6', select))];
}

/**
 * Lists listening Unix sockets, except abstract ones: every supervised program inherits one as its
 * single-instance lock.
 */
export const unixListeners = (): Promise<readonly string[]> =>
  socketsIn('unix', ([, , , flags, , , inode, path = '@']) =>
    flags === '00010000' && !path.startsWith('@') ? inode : undefined,
  );

/** Returns the sockets whose inode `select` returns, as /proc/PID/fd names them. */
async function socketsIn(table: string, select: SelectInode): Promise<readonly string[]> {
  const sockets: string[] = [];
  const input = createReadStream(`/proc/net/${table}`);
  try {
    for await (const line of createInterface({ input })) {
      const inode = select(line.trim().split(/\s+/));
      if (inode !== undefined) sockets.push(`socket:[${inode}]`);
    }
  } catch {
    // A kernel without IPv6 has no such table.
  }
  return sockets;
}
