import { setTimeout as sleep } from 'node:timers/promises';
import { ClusterError, decodeUtf8, limits } from '../../../base/index.ts';
import { type Client, del, type Lease, put, sendAlone, when } from '../../../client/index.ts';
import { singletonId } from '../../../core/services/index.ts';
import { type ClusterRunState, readClusterRunState } from '../../../operations/runs.ts';
import { durationText } from '../../kit/arguments/durations.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import { describeThisProcess } from '../lock/hold.ts';

/**
 * Returns the path of an instance's restart request. The supervisor deletes the file once the
 * program is healthy again, or writes `failed` and the reason. A file that contains `probeText` is
 * deleted immediately.
 */
const restartRequestPath = (name: string, id: string): string => `/run/${name}/restart/${id}`;
const probeText = 'does anybody keep it alive?';
const failed = 'failed: ';
const responseTimeoutMs = 3000;
const pollIntervalMs = 200;

/** Returns true if the cluster denies this client the file of its restart requests. Changes nothing. */
export async function isRestartDenied(
  client: Client,
  { id, name }: { readonly id: string; readonly name: string },
  signal: AbortSignal,
): Promise<boolean> {
  const file = restartRequestPath(name, id);
  const never = [when.absent(file), when.changed(file, '>', 0)];
  return client.transact({ compares: never, ifTrue: [put(file, '')] }, { signal }).then(
    () => false,
    (error: unknown) => error instanceof ClusterError && error.code === 'ERR_ACCESS_DENIED',
  );
}

/**
 * Restarts the program on each request, until `signal` aborts. `restart` returns the reason for a
 * failure, or `null`.
 */
export async function handleRestartRequests(
  client: Client,
  { id, name }: { readonly id: string; readonly name: string },
  restart: () => Promise<string | null>,
  signal: AbortSignal,
): Promise<void> {
  const file = restartRequestPath(name, id);
  try {
    for await (const files of client.follow(file, { signal })) {
      const request = files.get(file);
      if (request === undefined) continue;
      const text = decodeUtf8(request.body);
      if (text.startsWith(failed)) continue;
      const failure = text === probeText ? null : await restart();
      if (failure === null)
        await sendAlone(client, del(file, { unchangedSince: request.revision }));
      else await reportFailure(client, file, failure);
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
async function reportFailure(client: Client, file: string, failure: string): Promise<void> {
  const request = await client.get(file);
  if (request === null || request.lease === 0) return;
  const { lease, revision: unchangedSince } = request;
  await sendAlone(client, put(file, failed + failure, { lease, unchangedSince }));
}

/** Creates a restart request. @throws CliError if another client has one pending. */
async function requestRestart(
  client: Client,
  { id, name }: { readonly id: string; readonly name: string },
  text: string,
  lease: Lease,
): Promise<void> {
  try {
    await client.set(restartRequestPath(name, id), text, { ifAbsent: true, lease });
  } catch (error) {
    if (!(error instanceof ClusterError) || error.code !== 'ERR_REV_MISMATCH') throw error;
    // Earlier instances may already have been restarted.
    throw new CliError(`Error: ${name} is being restarted by another command`, status.not, {
      effect: 'unknown',
    });
  }
}

/** Returns the instances that have no responding supervisor, such as those of `doozer register`. */
async function findUnsupervised(
  client: Client,
  name: string,
  ids: readonly string[],
  lease: Lease,
): Promise<readonly string[]> {
  const endMs = performance.now() + responseTimeoutMs;
  await Promise.all(ids.map((id) => requestRestart(client, { id, name }, probeText, lease)));
  for (;;) {
    const files = await Promise.all(ids.map((id) => client.stat(restartRequestPath(name, id))));
    const left = ids.filter((_, i) => files[i] !== null);
    if (left.length === 0) return left;
    if (performance.now() > endMs) {
      await Promise.all(left.map((id) => client.delete(restartRequestPath(name, id))));
      return left;
    }
    await sleep(pollIntervalMs);
  }
}

/**
 * Restarts the instances one at a time, waiting until each is healthy. Resolves with their ids.
 * @throws CliError
 */
export async function restartAll(
  client: Client,
  name: string,
  { instances, queue }: ClusterRunState,
  stopMs: number,
  note: (line: string) => void,
): Promise<readonly string[]> {
  const lease = await client.grant(
    Math.min(Math.max(Math.ceil(stopMs), limits.leaseLengthMsMin), limits.leaseLengthMsMax),
  );
  const all = instances.map(({ id }) => id);
  const unsupervised = queue.length > 0 ? [] : await findUnsupervised(client, name, all, lease);
  for (const id of unsupervised) {
    note(`skipping ${name} ${id}: it has no responding "doozer run" supervisor`);
  }
  const ids = queue.length > 0 ? [singletonId] : all.filter((id) => !unsupervised.includes(id));
  if (ids.length === 0) {
    throw new CliError(`Error: no instance of ${name} is supervised by "doozer run"`, status.not);
  }
  for (const [i, id] of ids.entries()) {
    await requestRestart(client, { id, name }, describeThisProcess(), lease);
    const failure = await waitForRestart(client, { id, name }, stopMs);
    if (failure !== null) {
      const rest = i === ids.length - 1 ? '' : '; the remaining instances were not restarted';
      throw new CliError(
        `Error: ${name} ${id} is unhealthy after its restart: ${failure}${rest}`,
        status.failed,
        { effect: 'unknown' },
      );
    }
    note(`${name} ${id} was restarted`);
  }
  return ids;
}

/** Waits for a restart request to complete. Returns the reason for a failure, or `null`. */
async function waitForRestart(
  client: Client,
  { id, name }: { readonly id: string; readonly name: string },
  stopMs: number,
): Promise<string | null> {
  const file = restartRequestPath(name, id);
  // Wait longer than the supervisor does, since it reports a more specific reason.
  const endMs = performance.now() + stopMs + responseTimeoutMs;
  while (performance.now() < endMs) {
    const text = (await client.get(file))?.text();
    if (text === undefined) return null;
    if (text.startsWith(failed)) return text.slice(failed.length);
    await sleep(pollIntervalMs);
  }
  const { instances } = await readClusterRunState(client, name);
  const reason = instances.find((one) => one.id === id)?.reason;
  return reason || `no response within ${durationText(stopMs)}`;
}
