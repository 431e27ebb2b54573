// Records the division for which a job's checkpoints were written, and converts them when it changes.
import { ClusterError, parseRecord, truncateForMessage } from '../../../base/index.ts';
import {
  type Division,
  isShardName,
  layoutFileName,
  parseShareLayout,
  type ShareLayout,
  toDivision,
} from '../../../core/locks/index.ts';
import { copyBody } from '../../common/index.ts';
import { type Compare, put, when } from '../../data/index.ts';
import type { QueueClient, QueueEntry } from '../../locks/index.ts';
import { acquireLock, childPath } from '../../locks/index.ts';
import { toCheckpointsDirectory, toFailuresDirectory, toPlanPath, toSharePath } from './paths.ts';
import type { Job } from './types.ts';
import type { JobView } from './view.ts';

const concurrentWritesMax = 32;

type Member = {
  readonly view: JobView;
  readonly queueClient: QueueClient;
  readonly signal: AbortSignal;
};

/** `revision` is 0 if the layout is not recorded yet. */
type StoredLayout = ShareLayout & { readonly revision: number };

export const describeDivision = ({ count, each }: Division): string =>
  each === undefined ? `a count of ${count}` : `a shard for each of "${each}"`;

/** A checkpoint belongs to its name, whatever the glob is. */
export const hasSameCheckpoints = (a: Division, b: Division): boolean =>
  a.count === b.count && (a.each === undefined) === (b.each === undefined);

/** @throws ERR_BAD_ARGUMENT if the checkpoints need a conversion that this worker lacks. */
export async function checkLayout(job: Job, signal: AbortSignal): Promise<StoredLayout> {
  const { client, options, runner, worker } = job;
  const layout = await readLayout(job, signal);
  if (hasSameCheckpoints(layout, worker) || options.convert !== undefined) return layout;
  const directory = toCheckpointsDirectory(job, layout.generation);
  if ((await client.firstPage(`${directory}/*`, { signal })).files.length === 0) return layout;
  throw new ClusterError(
    'ERR_BAD_ARGUMENT',
    `Cannot share "${runner.shownPath}" with ${describeDivision(worker)}: its checkpoints are for ${describeDivision(layout)}; pass the same, or pass the option "convert" to make the new checkpoints from them`,
  );
}

async function readLayout(job: Job, signal: AbortSignal): Promise<StoredLayout> {
  const layoutPath = childPath(job.path, layoutFileName);
  const { file } = await job.client.read(layoutPath, { signal });
  if (file === null) {
    // A job that only releases up to 0.10.0 have run has its count only in the plan.
    const plan = (await job.client.read(toPlanPath(job), { signal })).file?.text() ?? '';
    const division = toDivision(parseRecord(plan) ?? {}) ?? job.worker;
    return { ...division, generation: 0, revision: 0 };
  }
  const layout = parseShareLayout(file.text());
  if (layout !== null) return { ...layout, revision: file.revision };
  throw new ClusterError(
    'ERR_BAD_ARGUMENT',
    `Cannot share "${job.runner.shownPath}": "${job.client.toAbsolute(layoutPath)}" is damaged, so the meaning of the checkpoints is unknown; restore that file with "doozer undo"`,
  );
}

/** Makes the layout this worker's, and returns the directory of the checkpoints. The entry keeps other divisions out. */
export async function adoptLayout(job: Job, member: Member, entry: QueueEntry): Promise<string> {
  const { signal } = member;
  for (;;) {
    const layout = await checkLayout(job, signal);
    if (!hasSameCheckpoints(layout, job.worker)) await convert(job, member, entry);
    else if (layout.revision > 0 && layout.each === job.worker.each)
      return toCheckpointsDirectory(job, layout.generation);
    else await commit(job, layout, layout.generation, [entry.guard]);
  }
}

async function convert(job: Job, member: Member, entry: QueueEntry): Promise<void> {
  const { client, options, worker } = job;
  const { queueClient, signal, view } = member;
  const place = { body: worker.name, lease: entry.lease, signal };
  await using lock = await acquireLock(queueClient, toSharePath(job, 'convert'), place);
  const fenced = { guard: lock.guard, signal };
  const layout = await readLayout(job, signal);
  if (hasSameCheckpoints(layout, worker)) return;
  // An old worker's locks may be on another lease than its entry.
  await view.waitUntil(() => !view.hasLockedShard, signal);
  const from = toCheckpointsDirectory(job, layout.generation);
  const files = await client.walk(`${from}/*`, { signal }).toArray();
  let { generation } = layout;
  if (files.length > 0) {
    if (options.convert === undefined) return;
    const old = new Map(files.map((file) => [file.path.slice(from.length + 1), file]));
    const bodies = checkConverted(
      job,
      await options.convert(old, layout.each ? null : layout.count),
    );
    const to = toCheckpointsDirectory(job, ++generation);
    // An interrupted conversion may have left files.
    await client.deleteTree(to, fenced);
    const pending = bodies.entries();
    const write = async (): Promise<void> => {
      for (const [name, body] of pending) await client.set(`${to}/${name}`, body, fenced);
    };
    await Promise.all(Array.from({ length: concurrentWritesMax }, write));
  }
  await client.deleteTree(toFailuresDirectory(job), fenced);
  await commit(job, layout, generation, [entry.guard, lock.guard]);
}

/** @throws TypeError unless `converted` has at most one checkpoint for each shard of the job. */
function checkConverted({ each, worker }: Job, converted: unknown): Map<string, Uint8Array> {
  const reject = (problem: string): TypeError =>
    new TypeError(`The result of "convert" ${problem}; the old checkpoints are unchanged`);
  const notPairs = 'must be a Map or an array of [shard, checkpoint] pairs';
  if (typeof converted !== 'object' || converted === null || !(Symbol.iterator in converted))
    throw reject(notPairs);
  const bodies = new Map<string, Uint8Array>();
  for (const pair of converted as Iterable<unknown>) {
    if (!Array.isArray(pair)) throw reject(notPairs);
    const name = String(pair[0]);
    const shown = JSON.stringify(truncateForMessage(name));
    const isShard =
      each === null
        ? /^(0|[1-9]\d*)$/.test(name) && Number(name) < worker.count
        : ['string', 'number'].includes(typeof pair[0]) && isShardName(name) && !name.includes('/');
    if (!isShard) throw reject(`has ${shown}, which is no shard of ${describeDivision(worker)}`);
    if (bodies.has(name)) throw reject(`has ${shown} twice`);
    bodies.set(name, copyBody(pair[1]));
  }
  return bodies;
}

/** Does nothing if a guard fails or the layout has changed. */
async function commit(
  job: Job,
  { revision }: StoredLayout,
  generation: number,
  guards: readonly Compare[],
): Promise<void> {
  const { client, path, worker } = job;
  const layoutPath = childPath(path, layoutFileName);
  const ifTrue = [put(layoutPath, JSON.stringify({ ...toDivision(worker), generation }))];
  await client.transact({ compares: [...guards, when.changed(layoutPath, '=', revision)], ifTrue });
}
