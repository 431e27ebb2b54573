// Connects the client library to the page's own URL, so that it works wherever the page does.

import { type ChangePurpose, ClusterError, createPrng } from '../../base/index.ts';
import { type Calendar, Client } from '../../client/index.ts';
import type { Clock, Socket } from '../../io/interfaces/index.ts';
import { OperationError } from '../../operations/errors.ts';
import { RequestError, toSocketUrl, withoutOperationNumber } from '../api.ts';
import { fetchTicket } from '../session.ts';

// A timer would delay each request by up to 4 ms, and by a second in a hidden tab.
const soonTasks: (() => void)[] = [];
const soonChannel = new MessageChannel();
soonChannel.port1.onmessage = () => soonTasks.shift()?.();

const clock: Clock = {
  now: () => performance.now(),
  soon: (then) => {
    soonTasks.push(then);
    soonChannel.port2.postMessage(null);
  },
  after: (ms, then) => {
    const timer = setTimeout(then, ms);
    return { cancel: () => clearTimeout(timer) };
  },
};

const calendar: Calendar = {
  nowMs: () => Date.now(),
  parse: () => {
    throw new TypeError('The web view runs no schedules');
  },
};

/** Longer than the node's own request timeout, so that its explanation normally arrives first. */
const requestTimeoutMs = 30_000;

async function connect(address: string, timeoutMs: number, stop?: AbortSignal): Promise<Socket> {
  const signal = AbortSignal.any([AbortSignal.timeout(timeoutMs), ...(stop ? [stop] : [])]);
  const unreachable = new ClusterError('ERR_UNREACHABLE', `Cannot reach ${address}`);
  const ticket = await fetchTicket(signal).catch(() => Promise.reject(unreachable));
  const socket = new WebSocket(toSocketUrl('/$client', ticket));
  socket.binaryType = 'arraybuffer';
  const close = (): void => socket.close();
  signal.addEventListener('abort', close);
  await new Promise((resolve, reject) => {
    socket.onopen = resolve;
    socket.onclose = () => reject(unreachable);
  }).finally(() => signal.removeEventListener('abort', close));
  return {
    close,
    send: (bytes) => socket.send(bytes as Uint8Array<ArrayBuffer>),
    onMessage: (handler) => {
      socket.onmessage = ({ data }) => handler(new Uint8Array(data));
    },
    onClose: (handler) => {
      socket.onclose = ({ reason }) => handler(reason || 'the connection was closed');
    },
  };
}

function createClient(options: { readonly sessionLengthMs?: null }): Client {
  const [seed = 0] = crypto.getRandomValues(new Uint32Array(1));
  const address = `${location.hostname}:${location.port || (location.protocol === 'https:' ? 443 : 80)}`;
  return new Client(
    { dial: { connect }, calendar, clock, prng: createPrng(seed) },
    { addresses: [address], onlyThese: true, client: 'web view', requestTimeoutMs, ...options },
  );
}

let reader: Client | null = null;

/** Returns the client for all reads of the page. */
export function getReader(): Client {
  reader ??= createClient({ sessionLengthMs: null });
  return reader;
}

export function resetReader(): void {
  void reader?.close();
  reader = null;
}

/** Returns a client whose writes are one change. Its session applies each only once. The caller closes it. */
export function openWriter(
  purpose: Pick<ChangePurpose, 'action'> & Partial<ChangePurpose>,
): Client {
  const client = createClient({});
  client.admin.beginChange({ purpose: { ...purpose, client: 'web' } });
  return client;
}

/** Converts the error of an operation to one whose outcome a dialog can describe. */
export function toRequestError(error: unknown, isWrite = false): unknown {
  if (!(error instanceof ClusterError || error instanceof OperationError)) return error;
  const isConflict = error instanceof OperationError && error.kind === 'conflict';
  const outcome =
    isWrite && error.effect === 'unknown' ? 'unknown' : isConflict ? 'conflict' : 'rejected';
  return new RequestError(
    outcome,
    withoutOperationNumber(error.message)
      .replace(/; nothing was changed/, '')
      .replace(/^./, (first) => first.toUpperCase()),
  );
}

export const withReader = <T>(read: (client: Client) => Promise<T>): Promise<T> =>
  read(getReader()).catch((error: unknown) => Promise.reject(toRequestError(error)));

/**
 * Converts an error of `applySteps`. The caller knows which steps are done, so only the last request can have an
 * unknown outcome.
 * @param progress What the earlier transactions have done, or `null` if nothing.
 */
export function toStepsFailure(error: unknown, progress: string | null): unknown {
  const failure = toRequestError(error);
  if (!(failure instanceof RequestError)) return failure;
  const { cause } = error as Error;
  const last = cause instanceof ClusterError ? cause : (error as ClusterError | OperationError);
  const outcome =
    last.effect === 'unknown' ? 'unknown' : progress === null ? failure.outcome : 'partial';
  const prefix = progress === null ? '' : `${progress}, and then stopped: `;
  return new RequestError(outcome, prefix + failure.message);
}
