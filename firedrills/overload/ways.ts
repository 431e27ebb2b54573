import { nowMs, pause, until } from '../support/wait.ts';
import { type Call, type Connection, ignore } from './connection.ts';
import { patient, times, writeEvents } from './data.ts';
import type { Target } from './target.ts';

/** One call in one way. The drill closes the connections afterwards. */
export type Load = {
  readonly target: Target;
  readonly call: Call;
  readonly callCount: number;
  /** How long the node may work on the load before the drill moves on. */
  readonly durationMs: number;
  readonly connections: Connection[];
};

const multiplexedConnectionCount = 20;
/** The kernel buffers megabytes for each connection that is stuck. */
const countStuck = ({ callCount }: Load): number => Math.ceil(0.15 * callCount);
const leakFactor = 35;
/** Stays below the backlog of a listening socket. */
const connectBatch = 200;

async function connect({ target, call, connections }: Load, count: number): Promise<void> {
  const revision = await target.client.revision(patient);
  for (let left = count; left > 0; left -= connectBatch) {
    const batch = times(Math.min(left, connectBatch), () => call.connect(target.ports, revision));
    connections.push(...(await Promise.all(batch)));
    await target.waitUntilIdle(100);
  }
}

/** Opens enough connections for all calls to run at once. */
const connectAll = (load: Load): Promise<void> =>
  connect(load, load.call.isMultiplexed ? multiplexedConnectionCount : load.callCount);

function spread(load: Load, action: (connection: Connection, index: number) => void): void {
  const { callCount, connections } = load;
  for (let i = 0; i < callCount; i++) action(connections[i % connections.length] as Connection, i);
}

/** Makes all calls at once, and reads the responses. The node may delay calls, but not fail them. */
async function burst(load: Load): Promise<void> {
  const { call, callCount, durationMs, target } = load;
  await connectAll(load);
  const errorByCall = new Map<number, string | null>();
  spread(load, (connection, i) =>
    connection.call((error) => errorByCall.has(i) || errorByCall.set(i, error)),
  );
  await target.waitUntilIdle(durationMs);
  if (call.mayHaveNoResult !== true) {
    const endMs = nowMs() + durationMs;
    if (call.isStream === true) await writeEvents(target.client, target.ports);
    await until(
      'the first result',
      20_000,
      () => errorByCall.size > 0 || !target.node.isRunning || null,
    );
    while (errorByCall.size < callCount && nowMs() < endMs) await pause(10);
  }
  const errors = [...errorByCall.values()].filter(
    (error) => error !== null && call.allowedErrors?.test(error) !== true,
  );
  if (errors.length > 0) throw new Error(`${errors.length} calls failed: ${errors[0]}`);
}

async function unread(load: Load): Promise<void> {
  const { call, durationMs, target } = load;
  await connect(load, call.isMultiplexed ? multiplexedConnectionCount : countStuck(load));
  for (const connection of load.connections) connection.stopReading();
  spread(load, (connection) => connection.call(ignore));
  await target.waitUntilIdle(durationMs);
  if (call.isStream === true) await writeEvents(target.client, target.ports);
}

/** Leaves streams open, and the requests of other calls incomplete. */
async function leaked(load: Load): Promise<void> {
  const { call, connections, durationMs, target } = load;
  if (call.isStream !== true) {
    await connect(load, countStuck(load));
    for (const connection of connections) connection.beginCall();
    return;
  }
  await connectAll(load);
  for (let round = 0; round < (call.isMultiplexed ? leakFactor : 1); round++) {
    spread(load, (connection) => connection.call(ignore));
    await target.waitUntilIdle(durationMs / 10);
  }
}

/** Cancels half of the calls, and closes the connections of the others, while they are running. */
async function cancelled(load: Load): Promise<void> {
  await connectAll(load);
  spread(load, (connection) => connection.call(ignore));
  await pause(20);
  for (const [i, { cancelCalls, close }] of load.connections.entries()) {
    if (cancelCalls !== undefined && i % 2 === 0) cancelCalls();
    else close();
  }
}

export const ways = { burst, unread, leaked, cancelled };
