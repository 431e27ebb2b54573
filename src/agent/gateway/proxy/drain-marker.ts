import { randomInt } from 'node:crypto';
import { connect, isIPv6, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { drainMarkerPorts } from '../../../core/services/index.ts';
import { parseHostPort, systemErrorCode } from '../../../io/system/index.ts';

const pollIntervalMs = 50;
/** A full accept queue ignores an attempt, and TCP would repeat it only after a second. */
const pollsPerAttempt = 4;
/** The older attempts stay, because the network may just be slow. */
const attemptsMax = 8;

/** Keeps a marker connection to a draining instance open while `isBusy`. See `drainMarkerPorts`. */
export async function markWhileBusy(address: string, isBusy: () => boolean): Promise<void> {
  const { count, first } = drainMarkerPorts;
  const { host, port } = parseHostPort(address);
  const localAddress = isIPv6(host) ? '::' : '0.0.0.0';
  let sockets: Socket[] = [];
  let next = randomInt(count);
  for (let poll = 0; isBusy(); poll++, await sleep(pollIntervalMs, null, { ref: false })) {
    // The program has closed its port, so it is already stopping.
    if (sockets.some(({ errored }) => systemErrorCode(errored) === 'ECONNREFUSED')) break;
    // The source port may be in use, or the server may have reset the connection.
    sockets = sockets.filter(({ destroyed }) => !destroyed);
    const isDue = sockets.length === 0 || poll % pollsPerAttempt === 0;
    if (!isDue || sockets.some(({ connecting }) => !connecting)) continue;
    if (sockets.length === attemptsMax) sockets.shift()?.destroy();
    // If the server closes its half, as at a limit of connections, the other half remains visible.
    const source = { localAddress, localPort: first + (next++ % count), allowHalfOpen: true };
    const socket = connect({ host, port, ...source }).on('error', () => {});
    sockets.push(socket.resume().unref());
  }
  for (const socket of sockets) socket.destroy();
}
