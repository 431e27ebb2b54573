// Starts doozer nodes for benchmarks, as separate processes on loopback.
import { createConnection, createServer } from 'node:net';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { loadModule } from './dist.mjs';
import { start } from './processes.mjs';

const ownDoozerd = fileURLToPath(new URL('../../bin/doozerd.js', import.meta.url));
const startMs = 120_000;
/** Node parses all its CA certificates at every start if this variable names a file. */
export const nodeEnv = { NODE_EXTRA_CA_CERTS: '' };

export const pause = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

/** Returns a port that was free when checked. */
export function freePort() {
  return new Promise((resolve, reject) => {
    const server = createServer();
    server.once('error', reject);
    server.listen(0, '127.0.0.1', () => {
      const { port } = server.address();
      server.close(() => resolve(port));
    });
  });
}

export const freeAddress = async () => `127.0.0.1:${await freePort()}`;

/** Returns true if the address accepts TCP connections. */
export function isListening(address) {
  const [host, port] = address.split(':');
  return new Promise((resolve) => {
    const socket = createConnection({ host, port: Number(port) });
    socket.once('error', () => resolve(false));
    socket.once('connect', () => {
      socket.destroy();
      resolve(true);
    });
  });
}

/**
 * @param {{ folder: string, address: string, data: string, args?: string[], doozerd?: string,
 *   nodeArgs?: string[], env?: Record<string, string> }} plan
 */
export function startNode(plan) {
  const { folder, address, data, args = [], doozerd = ownDoozerd, nodeArgs = [], env = {} } = plan;
  const words = [...nodeArgs, doozerd, '-l', address, '-w', 'false', '-data', data, ...args];
  const log = join(folder, `${address.replace(':', '-')}.log`);
  const node = start(process.execPath, words, {
    ...{ cwd: folder, log, ipc: true },
    env: { ...nodeEnv, ...env },
  });
  return {
    ...node,
    address,
    /** Fetches the samples of the probe loaded into the node (inside.mjs or collections.mjs). */
    ask: () =>
      new Promise((resolve) => {
        node.child.once('message', resolve);
        node.child.send('ask');
      }),
  };
}

const connect = async (options) => (await loadModule('client/connect')).connect(options);

export const connectTo = (...addresses) => connectWithSecret(undefined, addresses);

export const connectWithSecret = (secret, addresses) =>
  connect({ addresses, openTimeoutMs: startMs, ...(secret && { secret }) });

/** Resolves once the node serves a get. */
export async function waitUntilServing(node, address, secret) {
  const endMs = performance.now() + startMs;
  for (;;) {
    if (!node.isRunning()) throw new Error(`doozerd exited:\n${node.log().slice(-2000)}`);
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

/**
 * Polls every `everyMs` until the condition holds. @throws Error with the message `what` after
 * `limitMs`.
 */
export async function until(what, condition, { limitMs = 60_000, everyMs = 50 } = {}) {
  const endMs = performance.now() + limitMs;
  for (;;) {
    if (await condition()) return;
    if (performance.now() > endMs) throw new Error(`timed out after ${limitMs / 1000} s: ${what}`);
    await pause(everyMs);
  }
}
