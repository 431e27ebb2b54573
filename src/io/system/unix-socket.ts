import { lstat, rm } from 'node:fs/promises';
import { connect } from 'node:net';
import { ClusterError } from '../../base/index.ts';

/** Node silently truncates a longer path. */
const pathBytesMax = process.platform === 'linux' ? 107 : 103;

export const isSocketPath = (address: string): boolean => /^\.?\//.test(address);

/**
 * Removes the socket that a killed process has left at `path`. Other files and live sockets stay.
 *
 * @throws ERR_BAD_ARGUMENT if the path is too long.
 */
export async function prepareSocketPath(path: string): Promise<void> {
  if (Buffer.byteLength(path) > pathBytesMax) {
    const reason = `the path of a socket may have at most ${pathBytesMax} bytes`;
    throw new ClusterError('ERR_BAD_ARGUMENT', `Cannot listen on "${path}": ${reason}`);
  }
  if ((await lstat(path).catch(() => null))?.isSocket() !== true) return;
  const probe = connect({ path });
  const isStale = await new Promise<boolean>((resolve) => {
    probe.on('connect', () => resolve(false));
    probe.on('error', ({ code }: NodeJS.ErrnoException) => resolve(code === 'ECONNREFUSED'));
  });
  probe.destroy();
  if (isStale) await rm(path, { force: true });
}
