// A client that repeatedly takes sets of keys and records them.
import type { Prng } from '../../src/base/index.ts';
import { ClusterError, connect, type KeyForm } from '../../src/client/connect/index.ts';
import { nowMs, pause } from '../support/wait.ts';
import type { KeyRanges } from './ranges.ts';

const forms: readonly KeyForm[] = ['uuid', 'number', 'short'];
const setMax = 1000;
/**
 * How many keys a restore skips. The old cluster keeps running, but issues fewer keys than this
 * before the drill ends.
 */
const skip = 1e12;
const requestTimeoutMs = 8000;
const retryMs = 50;
/** The number of concurrent requests per client. */
const concurrency = 4;

export type KeyTally = {
  readonly ranges: KeyRanges;
  sets: number;
  /**
   * Requests that were rejected or whose response was lost. In both cases no client received the
   * keys.
   */
  failed: number;
  lastSuccessMs: number;
  longestOutageMs: number;
};

type Take = (form: KeyForm, count: number) => Promise<readonly (string | number)[]>;

/**
 * Takes sets of keys in every format until `signal` is aborted. With `isHttp` it uses the HTTP API,
 * one request per set.
 */
export async function takeSets(
  addresses: readonly string[],
  { tally, prng: random, isHttp }: { tally: KeyTally; prng: Prng; isHttp: boolean },
  signal: AbortSignal,
): Promise<void> {
  const { take, end } = isHttp ? overHttp(addresses) : await withLibrary(addresses);
  const takeUntilAborted = () => takeOneByOne(take, { tally, prng: random }, signal);
  await Promise.all(Array.from({ length: concurrency }, takeUntilAborted));
  await end();
}

async function takeOneByOne(
  take: Take,
  { tally, prng: random }: { tally: KeyTally; prng: Prng },
  signal: AbortSignal,
): Promise<void> {
  while (!signal.aborted) {
    const form = forms[random.below(forms.length)] as KeyForm;
    try {
      const keys = await take(form, 1 + random.below(setMax));
      const now = nowMs();
      tally.longestOutageMs = Math.max(tally.longestOutageMs, now - tally.lastSuccessMs);
      tally.lastSuccessMs = now;
      tally.sets++;
      tally.ranges.add(form, keys);
    } catch (error) {
      if (error instanceof ClusterError && error.code === 'ERR_BAD_ARGUMENT') throw error;
      tally.failed++;
      await pause(retryMs);
    }
  }
}

async function withLibrary(addresses: readonly string[]) {
  const client = await connect({ addresses, onlyThese: true, openTimeoutMs: 60_000 });
  const take: Take = (form, count) =>
    client.keys(form, { form, ...(form === 'short' && { skip }) }).take(count);
  return { take, end: () => client.close() };
}

/** Moves to the next node when a request fails. */
function overHttp(addresses: readonly string[]) {
  let at = 0;
  const take: Take = async (form, count) => {
    const more = form === 'short' ? `&skip=${skip}` : '';
    const url = `http://${addresses[at]}/v1/keys/${form}?n=${count}&form=${form}${more}`;
    try {
      const response = await fetch(url, {
        method: 'POST',
        signal: AbortSignal.timeout(requestTimeoutMs),
      });
      const text = await response.text();
      if (response.status === 400) throw new ClusterError('ERR_BAD_ARGUMENT', text);
      if (!response.ok) throw new Error(text);
      const keys = text.trimEnd().split('\n');
      if (keys.length === count) return keys;
      throw new ClusterError(
        'ERR_BAD_ARGUMENT',
        `received ${keys.length} keys instead of ${count}`,
      );
    } catch (error) {
      at = (at + 1) % addresses.length;
      throw error;
    }
  };
  return { take, end: async () => {} };
}
