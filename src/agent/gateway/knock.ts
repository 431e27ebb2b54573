import { connect } from 'node:net';
import { parseHostPort } from '../../io/system/index.ts';

/** What the network says when nobody at all is there. */
const silence: ReadonlySet<string | undefined> = new Set([
  'EHOSTDOWN',
  'EHOSTUNREACH',
  'ETIMEDOUT',
]);

/**
 * Whether somebody takes connections at `address` (`open`), nobody does, though a machine is there or it is not to be known
 * (`closed`), or nothing answers within `ms` (`silent`).
 */
export function knock(address: string, ms: number): Promise<'open' | 'closed' | 'silent'> {
  return new Promise((resolve) => {
    const socket = connect({ ...parseHostPort(address), timeout: ms });
    const end = (what: 'open' | 'silent') => () => {
      socket.destroy();
      resolve(what);
    };
    socket.once('connect', end('open'));
    // After a standstill of this process the answer may be there, and not be read yet.
    socket.once('timeout', () => setImmediate(end('silent')));
    socket.on('error', ({ code }: NodeJS.ErrnoException) => {
      resolve(silence.has(code) ? 'silent' : 'closed');
    });
  });
}
