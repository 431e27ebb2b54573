import { setTimeout as sleep } from 'node:timers/promises';
import { ClusterError } from '../../base/index.ts';
import { type ConnectOptions, connect } from '../../client/connect/index.ts';
import type { Client } from '../../client/index.ts';

/** How often somebody asks whether the cluster still answers, and how long it may take. */
const lookMs = 5000;
const answerMs = 2000;
const againMs = 1000;
/** Nodes that are shown many wrong secrets by one machine take none from there for a while. */
const refusedMs = 5000;

/**
 * Gives `work` a client for as long as the cluster lives: another one when there is another cluster at these addresses,
 * which a client would take for a stranger for ever. `work` ends soon after its signal. Ends with `signal`.
 *
 * @param trouble is told when the cluster does not answer, or `work` failed, and why; `null` when it answers (again).
 * @throws what is no `ClusterError`.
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
      // Why `work` failed before holds until it is known better.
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
    // What was cut off says so, and that is no news.
    if (!ended.aborted) throw error;
  } finally {
    over.abort();
    await watching;
  }
}

/** Resolves when this client finds nobody where a new one does. */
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
