// Starts doozer nodes for benchmarks, as separate processes on loopback.

import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { freeAddresses, pause, rejectUnknownOptions } from '../lib/rig.mjs';
import { loadModule } from './load-module.mjs';
import { start } from './processes.mjs';

const ownDoozerd = fileURLToPath(new URL('../../bin/doozerd.js', import.meta.url));
const startMs = 120_000;
/** Node parses all its CA certificates at every start if this variable names a file. */
export const nodeEnv = { NODE_EXTRA_CA_CERTS: '' };

/** A node refuses the library of a much older build, so each is reached with its own. */
const checkoutByAddress = new Map();

export const freeAddress = async () => (await freeAddresses(1))[0];

/**
 * @param {{ folder: string, address: string, data: string, args?: string[], doozerd?: string,
 *   nodeArgs?: string[], env?: Record<string, string>, via?: string[] }} plan
 */
export function startNode(plan) {
  const {
    folder,
    address,
    data,
    args = [],
    doozerd = ownDoozerd,
    nodeArgs = [],
    env = {},
    via = [],
    ...rest
  } = plan;
  rejectUnknownOptions(rest);
  checkoutByAddress.set(address, join(doozerd, '..', '..'));
  const words = [...nodeArgs, doozerd, '-l', address, '-w', 'false', '--data-dir', data, ...args];
  const log = join(folder, `${address.replace(':', '-')}.log`);
  const [program, ...programArgs] = [...via, process.execPath, ...words];
  const node = start(program, programArgs, {
    ...{ cwd: folder, log, ipc: true },
    env: { ...nodeEnv, ...env },
  });
  return Object.assign(node, {
    address,
    /** Fetches the samples of the probe loaded into the node (such as inside.mjs). */
    ask: (message = 'ask') =>
      new Promise((resolve) => {
        node.child.once('message', resolve);
        node.child.send(message);
      }),
  });
}

async function connect(options) {
  const checkout = checkoutByAddress.get(options.addresses[0]);
  return (await loadModule('client/connect', 'index.ts', checkout)).connect(options);
}

export const connectTo = (...addresses) => connectWithSecret(undefined, addresses);

export const connectWithSecret = (secret, addresses) =>
  connect({ addresses, openTimeoutMs: startMs, ...(secret && { secret }) });

/** Resolves once the node serves a get. */
export async function waitUntilServing(node, address, secret) {
  const endMs = performance.now() + startMs;
  for (;;) {
    node.expectRunning();
    try {
      const client = await connect({
        addresses: [address],
        openTimeoutMs: 500,
        ...(secret && { secret }),
      });
      try {
        await client.get('/ctl/name');
        return;
      } finally {
        await client.close();
      }
    } catch (error) {
      if (performance.now() > endMs) throw error;
      await pause(20);
    }
  }
}
