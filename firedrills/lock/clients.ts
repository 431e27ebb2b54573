// A process whose clients compete for one lock: `node clients.ts CLIENTS LENGTH_MS ADDRESS...`. It
// communicates with the drill over IPC.
import {
  type Client,
  ClusterError,
  connect,
  type Lock,
  put,
} from '../../src/client/connect/index.ts';
import { pause } from '../support/wait.ts';
import type { Acquisition, FromClients, ToClients } from './messages.ts';

const [clients = 0, lengthMs = 0] = process.argv.slice(2, 4).map(Number);
const addresses = process.argv.slice(4);
const lockPath = '/drill/lock';
/** The delay after a failure. */
const retryDelayMs = 20;

const stop = new AbortController();
const resumers = new Map<number, () => void>();

const send = (message: FromClients): void => {
  process.send?.(message);
};
/**
 * A monotonic clock that all processes of a machine share, and that advances while a process is
 * paused.
 */
const monotonicMs = (): number => Number(process.hrtime.bigint()) / 1e6;

process.on('message', (message: ToClients) => {
  if (message.kind === 'stop') {
    stop.abort();
    for (const go of resumers.values()) go();
  } else {
    resumers.get(message.token)?.();
  }
});
// Exit when the drill does.
process.on('disconnect', () => process.exit());

async function run(): Promise<void> {
  const client = await connect({ addresses, openTimeoutMs: 30_000 });
  while (!stop.signal.aborted) {
    try {
      const lock = await client.lock(lockPath, { lengthMs, signal: stop.signal });
      try {
        send({ kind: 'turn', turn: await turn(client, lock) });
      } finally {
        await lock.release();
      }
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      if (stop.signal.aborted) break;
      send({ kind: 'failed', code: error.code });
      await pause(retryDelayMs);
    }
  }
  await client.close();
}

async function turn(client: Client, lock: Lock): Promise<Acquisition> {
  const { token } = lock;
  const fromMs = monotonicMs();
  let untilMs = fromMs;
  const recordStillHeld = (): void => {
    // Read the clock first: if the lock is still held afterwards, it was held at that time.
    const now = monotonicMs();
    if (!lock.isLost) untilMs = now;
  };
  await new Promise<void>((go) => {
    resumers.set(token, go);
    send({ kind: 'took', token });
    if (stop.signal.aborted) go();
  });
  resumers.delete(token);
  recordStillHeld();
  let write: Acquisition['write'] = 'failed';
  let wroteAt: number | null = null;
  try {
    const ifTrue = [put('/drill/last', String(token))] as const;
    const decision = await client.transact({ compares: [lock.guard], ifTrue });
    write = decision.succeeded ? 'done' : 'refused';
    if (decision.succeeded) wroteAt = decision.results[0].revision;
  } catch (error) {
    if (!(error instanceof ClusterError)) throw error;
  }
  recordStillHeld();
  return { token, fromMs, untilMs, write, wroteAt };
}

await Promise.all(Array.from({ length: clients }, run));
send({ kind: 'stopped' });
process.disconnect?.();
