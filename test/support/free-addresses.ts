import { freePorts } from '../../firedrills/support/processes.ts';

/**
 * Returns addresses for servers whose port must be known before they start. The system never assigns
 * these ports itself. Any other server should listen on port 0.
 */
export const findFreeAddresses = async (count: number): Promise<string[]> =>
  (await freePorts(count)).map((port) => `127.0.0.1:${port}`);
