import { setTimeout as sleep } from 'node:timers/promises';
import { ClusterError } from '../../base/index.ts';
import { type ConnectOptions, connect } from '../../client/connect/index.ts';
import type { Client } from '../../client/index.ts';

/** The interval and the timeout of the check that the cluster still responds. */
const checkIntervalMs = 5000;
const checkTimeoutMs = 2000;
const retryDelayMs = 1000;
/**
 * The delay after an authentication failure. Nodes throttle a machine that sends many wrong
 * secrets.
 */
const accessDeniedDelayMs = 5000;

export type ClusterOptions = ConnectOptions & {
  /** Adds the caller's advice to the error of a failed attempt to connect. */
  readonly addHint?: (error: unknown) => unknown;
};

/**
 * Runs `work` with a connected client until `signal` aborts. If a different cluster appears at the
 * same addresses, which the old client would reject forever, runs `work` again with a new client.
 * `work` must return soon after its signal aborts.
 *
 * @param onError receives the error when the cluster does not respond or `work` fails, and `null`
 * when the cluster responds.
 * @throws any error that is not a `ClusterError`.
 */
export async function stayConnected(
  { addHint = (error) => error, ...options }: ClusterOptions,
  signal: AbortSignal,
  work: (client: Client, over: AbortSignal) => Promise<void>,
  onError: (failure: ClusterError | null) => void,
): Promise<void> {
  let reportedCode: string | null = null;
  const report = (failure: ClusterError | null): void => {
    const code = failure?.code ?? 'none';
    if (code !== reportedCode && !signal.aborted) onError(failure);
    reportedCode = code;
  };
  let wasConnected = false;
  while (!signal.aborted) {
    let client: Client | null = null;
    let pauseMs = retryDelayMs;
    try {
      client = await connect({ ...options, signal }).catch((error: unknown) => {
        throw addHint(error);
      });
      // Reconnecting alone does not clear an earlier failure of `work`.
      if (!wasConnected) report(null);
      await runUntilReplaced(client, options, signal, work, report);
    } catch (error) {
      if (signal.aborted) return;
      if (!(error instanceof ClusterError)) throw error;
      report(error);
      if (error.code === 'ERR_ACCESS_DENIED') pauseMs = accessDeniedDelayMs;
    } finally {
      wasConnected = client !== null;
      await client?.close();
    }
    await pause(pauseMs, signal);
  }
}

async function runUntilReplaced(
  client: Client,
  options: ConnectOptions,
  signal: AbortSignal,
  work: (client: Client, over: AbortSignal) => Promise<void>,
  report: (failure: ClusterError | null) => void,
): Promise<void> {
  const over = new AbortController();
  const ended = AbortSignal.any([signal, over.signal]);
  const watching = untilReplaced(client, options, ended, report).then(() => over.abort());
  try {
    await work(client, ended);
  } catch (error) {
    // An error is expected after an abort.
    if (!ended.aborted) throw error;
  } finally {
    over.abort();
    await watching;
  }
}

/** Resolves when this client cannot reach the cluster but a new client can. */
async function untilReplaced(
  client: Client,
  options: ConnectOptions,
  ended: AbortSignal,
  report: (failure: ClusterError | null) => void,
): Promise<void> {
  while (!ended.aborted) {
    await pause(checkIntervalMs, ended);
    if (ended.aborted) return;
    const failure = await ping(client, ended);
    if (ended.aborted) return;
    report(failure);
    if (failure === null) continue;
    const other = await connect({ ...options, signal: ended }).catch(() => null);
    await other?.close();
    if (other !== null && (await ping(client, ended)) !== null) return;
  }
}

const pause = (ms: number, signal: AbortSignal): Promise<void> =>
  sleep(ms, undefined, { signal }).catch(() => undefined);

const ping = (client: Client, signal: AbortSignal): Promise<ClusterError | null> =>
  client.open({ timeoutMs: checkTimeoutMs, signal }).then(
    () => null,
    (error: unknown) => {
      if (error instanceof ClusterError) return error;
      throw error;
    },
  );
