import { setTimeout as sleep } from 'node:timers/promises';
import { ClusterError } from '../../base/index.ts';
import { type ConnectOptions, connect } from '../../client/connect/index.ts';
import type { Client } from '../../client/index.ts';

/** The interval and the timeout of the check that the cluster still responds. */
const lookMs = 5000;
const answerMs = 2000;
const againMs = 1000;
/**
 * The delay after an authentication failure. Nodes throttle a machine that sends many wrong
 * secrets.
 */
const refusedMs = 5000;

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
  options: ConnectOptions,
  signal: AbortSignal,
  work: (client: Client, over: AbortSignal) => Promise<void>,
  trouble: (why: ClusterError | null) => void,
): Promise<void> {
  let told: string | null = null;
  const tell = (why: ClusterError | null): void => {
    const news = why?.code ?? 'none';
    if (news !== told && !signal.aborted) trouble(why);
    told = news;
  };
  let wasConnected = false;
  while (!signal.aborted) {
    let client: Client | null = null;
    let pauseMs = againMs;
    try {
      client = await connect({ ...options, signal });
      // Reconnecting alone does not clear an earlier failure of `work`.
      if (!wasConnected) tell(null);
      await whileItAnswers(client, options, signal, work, tell);
    } catch (error) {
      if (signal.aborted) return;
      if (!(error instanceof ClusterError)) throw error;
      tell(error);
      if (error.code === 'ERR_ACCESS_DENIED') pauseMs = refusedMs;
    } finally {
      wasConnected = client !== null;
      await client?.close();
    }
    await pause(pauseMs, signal);
  }
}

async function whileItAnswers(
  client: Client,
  options: ConnectOptions,
  signal: AbortSignal,
  work: (client: Client, over: AbortSignal) => Promise<void>,
  tell: (why: ClusterError | null) => void,
): Promise<void> {
  const over = new AbortController();
  const ended = AbortSignal.any([signal, over.signal]);
  const watching = untilReplaced(client, options, ended, tell).then(() => over.abort());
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
  tell: (why: ClusterError | null) => void,
): Promise<void> {
  while (!ended.aborted) {
    await pause(lookMs, ended);
    if (ended.aborted) return;
    const why = await whySilent(client, ended);
    if (ended.aborted) return;
    tell(why);
    if (why === null) continue;
    const other = await connect({ ...options, signal: ended }).catch(() => null);
    await other?.close();
    if (other !== null && (await whySilent(client, ended)) !== null) return;
  }
}

const pause = (ms: number, signal: AbortSignal): Promise<void> =>
  sleep(ms, undefined, { signal }).catch(() => undefined);

const whySilent = (client: Client, signal: AbortSignal): Promise<ClusterError | null> =>
  client.open({ timeoutMs: answerMs, signal }).then(
    () => null,
    (error: unknown) => {
      if (error instanceof ClusterError) return error;
      throw error;
    },
  );
