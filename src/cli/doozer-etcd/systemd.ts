import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { errorMessage } from '../../base/index.ts';
import type { Warn } from './given.ts';

const unixFamily = 1;
const datagramType = 2;

/**
 * Reports readiness to a unit with `Type=notify`. systemd accepts the message only from the main
 * process, and Node has no Unix datagram sockets, so this calls the C library. Without that optional
 * package it runs `systemd-notify`, which can speak for its parent only as root.
 */
export async function notifyReady(socketPath: string, warn: Warn): Promise<void> {
  try {
    await sendDatagram(socketPath, Buffer.from('READY=1'));
  } catch (error) {
    const [reason] = errorMessage(error).split('\n');
    warn(`cannot notify systemd directly (${reason}); the unit may need NotifyAccess=all`);
    await promisify(execFile)('systemd-notify', ['--ready']).catch((failure: unknown) =>
      warn(`cannot notify systemd: ${errorMessage(failure).trim()}`),
    );
  }
}

async function sendDatagram(path: string, message: Buffer): Promise<void> {
  const { errno, load } = await import('koffi');
  const libc = load(null);
  const sendTo = libc.func(
    'long sendto(int, const void *, size_t, int, const void *, unsigned int)',
  );
  // A `sockaddr_un`. The name of an abstract socket starts with NUL, which systemd writes as @.
  const address = Buffer.concat([
    Buffer.from(Uint16Array.of(unixFamily).buffer),
    Buffer.from(path.replace(/^@/, '\0')),
  ]);
  const socket: number = libc.func('int socket(int, int, int)')(unixFamily, datagramType, 0);
  if (socket < 0) throw new Error(`socket failed with errno ${errno()}`);
  try {
    if (sendTo(socket, message, message.length, 0, address, address.length) < 0)
      throw new Error(`sending to ${path} failed with errno ${errno()}`);
  } finally {
    libc.func('int close(int)')(socket);
  }
}
