// Ports that the system never assigns itself. They are for servers whose port must be known before
// they start, or is used after they stop. Any other server should listen on port 0.
import { once } from 'node:events';
import type { Server } from 'node:net';
import { freePorts } from '../../firedrills/support/processes.ts';

export { freeAddresses as findFreeAddresses } from '../../firedrills/support/processes.ts';

export const findFreePort = async (): Promise<number> => (await freePorts(1))[0];

export const findFreeAddress = async (): Promise<string> => `127.0.0.1:${await findFreePort()}`;

/** Listens on a port that no other test's server takes after this one has closed. Returns the port. */
export async function listenOnOwnPort(server: Server, host = '127.0.0.1'): Promise<number> {
  const port = await findFreePort();
  await once(server.listen(port, host), 'listening');
  return port;
}
