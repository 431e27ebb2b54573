import {
  type DelayedName,
  parseDelayedName,
  parseReadyName,
  toDelayedPrefix,
  toGroupPrefix,
  toNameAfter,
  toPromotedName,
} from '../../../core/jobs/index.ts';
import { toQueuePath } from '../../../core/paths/index.ts';
import {
  type Compare,
  create,
  del,
  type FileContent,
  type Operation,
  put,
  takeBatch,
  when,
} from '../../data/index.ts';
import { listNames, toBaseName, type Work } from './site.ts';
import { type QueueTime, stampStepMs } from './time.ts';

export type DelayPart = 'delayed' | 'held';
type Move = readonly [unchanged: Compare, ...Operation[]];

/** Two transactions of moves. For a page of 100, the node would pin its revision. */
const pageJobsMax = 84;
const auditPageNamesMax = 1000;
/** Further files wait until a dispatcher meets them again. */
const repairsMax = 10_000;
/** A due time that is further ahead than its delay explains comes from a wrong clock. */
const aheadMsMax = 5000;

/** Moves the jobs that are due to `ready`, and the files that are no jobs to `failed`. */
export class Delays {
  readonly #work: Work;
  readonly #time: QueueTime;
  /** No job of the directory is due before this time. */
  readonly #nextMs = { delayed: 0, held: 0 };
  /** For each path, the prefix of the file that must replace it. */
  readonly #repairs = new Map<string, string>();
  /** Where the search continues for jobs whose writer's clock was ahead. Nothing else would reach them in time. */
  #auditAfter: Record<DelayPart, string | null> = { delayed: '', held: '' };
  #wasAddedInDoubt = false;

  constructor(work: Work, time: QueueTime) {
    this.#work = work;
    this.#time = time;
  }

  /** Returns when `advance` has something to do. */
  findNextMs(): number {
    if (this.#wasAddedInDoubt && !this.#time.isDoubted) {
      this.#wasAddedInDoubt = false;
      this.#auditAfter = { delayed: '', held: '' };
    }
    const { delayed, held } = this.#auditAfter;
    const hasChores = this.#repairs.size > 0 || delayed !== null || held !== null;
    return hasChores ? 0 : Math.min(this.#nextMs.delayed, this.#nextMs.held);
  }

  noteAdded(part: DelayPart, name: string): void {
    const job = parseDelayedName(name);
    if (job === null) return this.noteDamaged(part, name);
    this.#nextMs[part] = Math.min(this.#nextMs[part], job.dueMs);
    this.#wasAddedInDoubt ||= this.#time.isDoubted;
    const latestMs = this.#time.read().fastMs + job.delayMs;
    if (job.delayMs > 0 && job.dueMs > latestMs + aheadMsMax)
      this.#repair(toQueuePath(this.#work.path, part, name), this.#toPrefix(part, job, latestMs));
  }

  noteDamaged(part: DelayPart | 'ready', name: string): void {
    const { path } = this.#work;
    this.#repair(toQueuePath(path, part, name), toQueuePath(path, 'failed', toGroupPrefix('')));
  }

  #repair(path: string, prefix: string): void {
    if (this.#repairs.size < repairsMax) this.#repairs.set(path, prefix);
  }

  /** The time is now settled, so the name has no delay that would count from the new stamp. */
  #toPrefix(part: DelayPart, { group }: DelayedName, dueMs: number): string {
    return toQueuePath(this.#work.path, part, toDelayedPrefix({ group, dueMs, delayMs: 0 }));
  }

  /** Moves one page of files. Calls must not overlap. `revision` is the latest that the dispatcher has seen. */
  async advance(revision: number): Promise<void> {
    const repairs = this.#repairs.entries().take(pageJobsMax).toArray();
    await this.#write(
      (await Promise.all(repairs.map((repair) => this.#planRepair(...repair)))).flat(),
    );
    for (const [path] of repairs) this.#repairs.delete(path);
    for (const part of ['held', 'delayed'] as const) {
      if (this.#nextMs[part] <= this.#time.read().slowMs) await this.#promote(part, revision);
      await this.#audit(part, revision);
    }
  }

  async #audit(part: DelayPart, atLeast: number): Promise<void> {
    const positions = this.#auditAfter;
    const after = positions[part];
    if (after === null || this.#repairs.size > 0) return;
    const names = await listNames(this.#work, part, {
      ...(after && { after }),
      limit: auditPageNamesMax,
      atLeast,
    });
    for (const name of names) this.noteAdded(part, name);
    positions[part] = names[auditPageNamesMax - 1] ?? null;
  }

  async #planRepair(path: string, prefix: string): Promise<Move[]> {
    const walk = (glob: string) => this.#work.client.walk(glob, { limit: pageJobsMax }).toArray();
    const files = (await Promise.all([walk(path), walk(`${path}/**`)])).flat();
    return files.map((file) => toMove(file, create(prefix, file.body)));
  }

  async #promote(part: DelayPart, revision: number): Promise<void> {
    const { client, path } = this.#work;
    this.#nextMs[part] = Number.POSITIVE_INFINITY;
    const names = await listNames(this.#work, part, { limit: pageJobsMax, atLeast: revision });
    const { fastMs, slowMs } = this.#time.read();

    const times = names.map(
      (name) => parseDelayedName(name)?.dueMs ?? this.noteDamaged(part, name),
    );
    const dueCount = times.filter((ms) => ms === undefined || ms <= slowMs).length;
    const nextMs = dueCount > 0 ? 0 : (times[0] ?? Number.POSITIVE_INFINITY);
    this.#nextMs[part] = Math.min(this.#nextMs[part], nextMs);
    if (dueCount === 0) return;

    const moves: Move[] = [];
    const lastByGroup = new Map<string, { readonly position: number; readonly dueMs: number }>();
    for (const file of await client
      .walk(toQueuePath(path, part, '*'), { limit: dueCount, atLeast: revision })
      .toArray()) {
      const job = parseDelayedName(toBaseName(file.path));
      if (job === null || job.dueMs > slowMs) continue;
      const dueMs = findDueMs(job, file, { fastMs, slowMs });
      if (dueMs > slowMs) {
        moves.push(toMove(file, create(this.#toPrefix(part, job, dueMs), file.body)));
        continue;
      }
      const last = lastByGroup.get(job.group);
      let position = Math.max(job.number, last?.position ?? 0);
      if (part === 'held') position = 0;
      else if (slowMs - dueMs < stampStepMs) position = Math.max(position, revision);
      else if (last === undefined || toSecond(last.dueMs) !== toSecond(dueMs))
        position = await this.#findPosition(job.group, dueMs, position, revision);
      lastByGroup.set(job.group, { position, dueMs });
      const name = toPromotedName({ ...job, dueMs: Math.ceil(dueMs) }, position);
      moves.push(toMove(file, put(toQueuePath(path, 'ready', name), file.body)));
    }
    await this.#write(moves);
  }

  /** Bisects the group for the place of an overdue job, which is ahead of those that were added after its time. */
  async #findPosition(
    group: string,
    dueMs: number,
    least: number,
    revision: number,
  ): Promise<number> {
    const { client, path } = this.#work;
    const glob = toQueuePath(path, 'ready', `${toGroupPrefix(group)}*`);
    let [low, high] = [least, revision];
    for (let middle = low; low < high; middle = Math.floor((low + high) / 2)) {
      const after = toQueuePath(path, 'ready', toNameAfter(group, middle));
      const [file] = await client.walk(glob, { after, limit: 1, atLeast: revision }).toArray();
      const next = file && parseReadyName(toBaseName(file.path));
      if (!next || (next.dueMs ?? file.by?.time ?? 0) > dueMs) high = middle;
      else low = next.position;
    }
    return low;
  }

  /** A move needs no guard, because it compares its file. After a failed compare, the files are met again. */
  async #write(moves: Move[]): Promise<void> {
    while (moves.length > 0) {
      const batch = takeBatch(moves, (move) => move);
      const compares = batch.map(([unchanged]) => unchanged);
      const ifTrue = batch.flatMap(([, ...operations]) => operations);
      if (!(await this.#work.client.transact({ compares, ifTrue })).succeeded) return;
    }
  }
}

const toSecond = (ms: number): number => Math.floor(ms / stampStepMs);

const toMove = (
  { path, revision }: FileContent & { readonly path: string },
  write: Operation,
): Move => [when.changed(path, '=', revision), write, del(path)];

/** A delay counts from the later of its writer's time and the node's stamp. */
function findDueMs(
  { delayMs, dueMs }: DelayedName,
  { by }: FileContent,
  { fastMs, slowMs }: Record<'fastMs' | 'slowMs', number>,
): number {
  const stampMs = by?.time ?? 0;
  // By the writer's clock the delay has passed, so a stamp that is still in the future is wrong.
  if (delayMs === 0 || (dueMs > 0 && stampMs > slowMs + stampStepMs)) return dueMs;
  const isWriterBehind = stampMs > dueMs - delayMs + stampStepMs;
  const addedMs = Math.min(isWriterBehind ? stampMs + stampStepMs : stampMs, fastMs);
  return Math.max(dueMs, addedMs + delayMs);
}
