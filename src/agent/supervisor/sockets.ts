// Reads the kernel's socket tables in /proc/net.
import { createReadStream } from 'node:fs';
import { createInterface } from 'node:readline';
import { drainMarkerPorts } from '../../core/services/index.ts';

type SelectInode = (fields: readonly string[]) => string | undefined;

const parsePort = (address: string): number => Number.parseInt(address.split(':')[1] ?? '', 16);

/** ESTABLISHED, SYN_RECV (with TCP_DEFER_ACCEPT), and the two states in which only the server has closed. */
const markerStates = new Set(['01', '03', '04', '05']);

/** Returns whether a gateway signals requests in flight at `port`, and whether connections wait to be accepted there. */
export async function readDrainSigns(
  port: number,
): Promise<{ hasMarker: boolean; hasQueue: boolean }> {
  const signs = { hasMarker: false, hasQueue: false };
  await tcpSockets(([, local = '', remote = '', state = '', queues = '']) => {
    if (parsePort(local) !== port) return undefined;
    const index = parsePort(remote) - drainMarkerPorts.first;
    signs.hasMarker ||= markerStates.has(state) && index >= 0 && index < drainMarkerPorts.count;
    signs.hasQueue ||= state === '0A' && !queues.endsWith(':00000000');
    return undefined;
  });
  return signs;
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
