import type { ListenOptions, Server as NetServer } from 'node:net';
import { assert, ClusterError } from '../../base/index.ts';
import { formatHostPort } from '../addresses/index.ts';
import { isSocketPath, prepareSocketPath } from './unix-socket.ts';

export type HostPort = { readonly host: string; readonly port: number };

/**
 * Parses "host:port". An empty host means all interfaces, as in Go. An IPv6 host must be in
 * brackets.
 *
 * @throws ERR_BAD_ARGUMENT naming `text`.
 */
export function parseHostPort(text: string): HostPort {
  const match = /^(?:\[([^\]]*)\]|([^:[\]]*)):([0-9]{1,5})$/.exec(text);
  const port = Number(match?.[3] ?? Number.NaN);
  if (match === null || port > 65_535) {
    throw new ClusterError(
      'ERR_BAD_ARGUMENT',
      `Cannot listen on "${text}": expected HOST:PORT with a port from 0 to 65535`,
    );
  }
  return { host: match[1] ?? match[2] ?? '', port };
}

/**
 * Returns the numeric address that a server is bound to, which is the address that a node
 * publishes.
 */
export function getBoundAddress(server: NetServer): string {
  const bound = server.address();
  assert(bound !== null, 'a listening server must have an address');
  return typeof bound === 'string' ? bound : formatHostPort(bound.address, bound.port);
}

const reasons: Readonly<Record<string, string>> = {
  EACCES: 'this user is not permitted to use that port',
  EADDRNOTAVAIL: 'this machine has no such address',
  ENOTFOUND: 'the host name is unknown',
  EAI_AGAIN: 'the host name lookup failed temporarily',
  EINVAL: 'the address is not valid for listening',
};

/**
 * Starts listening on `address`: host:port, or the path of a Unix socket.
 *
 * @throws ERR_ADDRESS_IN_USE if the address is taken, or ERR_BAD_ARGUMENT for any other failure.
 * Both quote the address as given.
 */
export async function listenOn(server: NetServer, address: string): Promise<void> {
  const options = await prepareToListen(address);
  return new Promise((resolve, reject) => {
    const fail = (cause: NodeJS.ErrnoException) => {
      const reason = reasons[cause.code ?? ''] ?? cause.message;
      reject(
        cause.code === 'EADDRINUSE'
          ? new ClusterError(
              'ERR_ADDRESS_IN_USE',
              `Cannot listen on "${address}": the address is in use`,
              { cause },
            )
          : new ClusterError('ERR_BAD_ARGUMENT', `Cannot listen on "${address}": ${reason}`, {
              cause,
            }),
      );
    };
    server.once('error', fail);
    server.listen(options, () => {
      server.off('error', fail);
      resolve();
    });
  });
}

async function prepareToListen(address: string): Promise<ListenOptions> {
  if (isSocketPath(address)) {
    await prepareSocketPath(address);
    return { path: address };
  }
  const { host, port } = parseHostPort(address);
  return host === '' ? { port } : { host, port };
}
