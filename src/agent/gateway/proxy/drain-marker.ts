import { randomInt } from 'node:crypto';
import { connect, isIPv6, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { drainMarkerPorts } from '../../../core/services/index.ts';
import { parseHostPort, systemErrorCode } from '../../../io/system/index.ts';

const pollIntervalMs = 50;

/** Keeps a marker connection to a draining instance open while `isBusy`. See `drainMarkerPorts`. */
export async function markWhileBusy(address: string, isBusy: () => boolean): Promise<void> {
  const { count, first } = drainMarkerPorts;
  const { host, port } = parseHostPort(address);
  const localAddress = isIPv6(host) ? '::' : '0.0.0.0';
  let socket: Socket | null = null;
  for (let next = randomInt(count); isBusy(); await sleep(pollIntervalMs, null, { ref: false })) {
    if (socket?.destroyed === false) continue;
    // The program has closed its port, so it is already stopping.
    if (systemErrorCode(socket?.errored) === 'ECONNREFUSED') return;
    // The source port may be in use, or the server may have closed the idle connection.
    socket = connect({ host, port, localAddress, localPort: first + (next++ % count) });
    socket
      .on('error', () => {})
      .resume()
      .unref();
  }
  socket?.destroy();
}
