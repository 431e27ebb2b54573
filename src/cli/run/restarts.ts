import { setTimeout as sleep } from 'node:timers/promises';
import { ClusterError, textOf } from '../../base/index.ts';
import type { Client, Lease } from '../../client/index.ts';
import { Complaint, status } from '../complaint.ts';
import { durationText } from '../durations.ts';
import { whoAmI } from '../hold.ts';
import { type Others, othersOf } from './others.ts';

/**
 * Returns the path of an instance's restart request. The supervisor deletes the file once the
 * program is healthy again, or writes `failed` and the reason. A file that contains `probeText` is
 * deleted immediately.
 */
const wishOf = (name: string, id: string): string => `/run/${name}/restart/${id}`;
const question = 'does anybody keep it alive?';
const failed = 'failed: ';
const answerMs = 3000;
const lookMs = 200;

/**
 * Restarts the program on each request, until `signal` aborts. `restart` returns the reason for a
 * failure, or `null`.
 */
export async function obeyRestarts(
  client: Client,
  { id, name }: { readonly id: string; readonly name: string },
  restart: () => Promise<string | null>,
  signal: AbortSignal,
): Promise<void> {
  const file = wishOf(name, id);
  try {
    for await (const files of client.follow(file, { signal })) {
      const wish = files.get(file);
      if (wish === undefined) continue;
      const text = textOf(wish.body);
      if (text.startsWith(failed)) continue;
      const why = text === question ? null : await restart();
      if (why === null) await client.delete(file, wish.revision);
      else await tellWhy(client, file, why);
    }
  } catch (error) {
    // The signal has aborted, or this client may not read the path, in which case only local
    // restarts work.
    if (!(error instanceof ClusterError)) throw error;
  }
}

/**
 * Writes the failure under the requester's lease, so that the file is removed when the requester
 * exits.
 */
async function tellWhy(client: Client, file: string, why: string): Promise<void> {
  const wish = await client.get(file);
  if (wish === null || wish.lease === 0) return;
  await client.set(file, failed + why, wish.revision, { lease: wish.lease });
}

/** The instance id of a `-one` run, whether or not it is registered as a service. */
const onlyId = 'one';

/** Creates a restart request. @throws CliError if another client has one pending. */
async function wish(
  client: Client,
  { id, name }: { readonly id: string; readonly name: string },
  text: string,
  lease: Lease,
): Promise<void> {
  try {
    await client.set(wishOf(name, id), text, 0, { lease });
  } catch (error) {
    if (!(error instanceof ClusterError) || error.code !== 'ERR_REV_MISMATCH') throw error;
    // Earlier instances may already have been restarted.
    throw new Complaint(`Error: ${name} is being restarted by another command`, status.not, {
      effect: 'unknown',
    });
  }
}

/** Returns the instances that have no responding supervisor, such as those of `doozer register`. */
async function withoutKeeper(
  client: Client,
  name: string,
  ids: readonly string[],
  lease: Lease,
): Promise<readonly string[]> {
  const endMs = performance.now() + answerMs;
  await Promise.all(ids.map((id) => wish(client, { id, name }, question, lease)));
  for (;;) {
    const files = await Promise.all(ids.map((id) => client.stat(wishOf(name, id))));
    const left = ids.filter((_, i) => files[i] !== null);
    if (left.length === 0) return left;
    if (performance.now() > endMs) {
      await Promise.all(left.map((id) => client.delete(wishOf(name, id), -1)));
      return left;
    }
    await sleep(lookMs);
  }
}

/**
 * Restarts the instances one at a time, waiting until each is healthy. Resolves with their ids.
 * @throws CliError
 */
export async function restartAll(
  client: Client,
  name: string,
  { instances, queue }: Others,
  stopMs: number,
  note: (line: string) => void,
): Promise<readonly string[]> {
  const lease = await client.grant(stopMs);
  const all = instances.map(({ id }) => id);
  const strangers = queue.length > 0 ? [] : await withoutKeeper(client, name, all, lease);
  for (const id of strangers) {
    note(`skipping ${name} ${id}: it has no responding "doozer run" supervisor`);
  }
  const ids = queue.length > 0 ? [onlyId] : all.filter((id) => !strangers.includes(id));
  if (ids.length === 0) {
    throw new Complaint(`Error: no instance of ${name} is supervised by "doozer run"`, status.not);
  }
  for (const [i, id] of ids.entries()) {
    await wish(client, { id, name }, whoAmI(), lease);
    const why = await whyNotDone(client, { id, name }, stopMs);
    if (why !== null) {
      const rest = i === ids.length - 1 ? '' : '; the remaining instances were not restarted';
      throw new Complaint(
        `Error: ${name} ${id} is unhealthy after its restart: ${why}${rest}`,
        status.failed,
        { effect: 'unknown' },
      );
    }
    note(`${name} ${id} was restarted`);
  }
  return ids;
}

/** Waits for a restart request to complete. Returns the reason for a failure, or `null`. */
async function whyNotDone(
  client: Client,
  { id, name }: { readonly id: string; readonly name: string },
  stopMs: number,
): Promise<string | null> {
  const file = wishOf(name, id);
  // Wait longer than the supervisor does, since it reports a more specific reason.
  const endMs = performance.now() + stopMs + answerMs;
  while (performance.now() < endMs) {
    const text = (await client.get(file))?.text();
    if (text === undefined) return null;
    if (text.startsWith(failed)) return text.slice(failed.length);
    await sleep(lookMs);
  }
  const { instances } = await othersOf(client, name);
  const reason = instances.find((one) => one.id === id)?.reason;
  return reason || `no response within ${durationText(stopMs)}`;
}
