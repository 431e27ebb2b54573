import { connect } from 'node:net';
import { parseHostPort } from '../../io/system/index.ts';

export type ProbeResult = 'open' | 'closed' | 'silent';

/** Error codes that indicate that the host itself is down. */
const hostDownCodes: ReadonlySet<string | undefined> = new Set([
  'EHOSTDOWN',
  'EHOSTUNREACH',
  'ETIMEDOUT',
]);

/**
 * Tries a TCP connection to `address`. Returns `open` if it is accepted, `silent` if the host is
 * unreachable or does not respond within `ms`, and `closed` after any other error, such as a
 * refusal.
 */
export function probePort(address: string, ms: number): Promise<ProbeResult> {
  return new Promise((resolve) => {
    const socket = connect({ ...parseHostPort(address), timeout: ms });
    const end = (result: 'open' | 'silent') => () => {
      socket.destroy();
      resolve(result);
    };
    socket.once('connect', end('open'));
    // If this process stalled, the response may have arrived without being read yet.
    socket.once('timeout', () => setImmediate(end('silent')));
    socket.on('error', ({ code }: NodeJS.ErrnoException) => {
      resolve(hostDownCodes.has(code) ? 'silent' : 'closed');
    });
  });
}
