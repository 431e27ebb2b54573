// The plan as the cluster stores it: one file with all shards, and numbered additions with the shards of later files.
// An addition names the revision of the plan that it extends, so rewriting the plan cancels all of them.
import { parseRecord } from '../../../base/index.ts';
import { type Compare, type Operation, put, when } from '../../data/index.ts';
import { toAdditionPath, toPlanPath } from './paths.ts';
import { formatPlan, type Plan, parsePlan } from './plan.ts';
import type { Job } from './types.ts';
import type { JobView } from './view.ts';

/** The plan is rewritten after one addition for this many shards, so a change's share of that is constant. */
const shardsPerAddition = 32;

export class StoredPlan {
  /** It includes the additions, and may have shards whose files are deleted. */
  plan: Plan = [];
  readonly #job: Job;
  readonly #view: JobView;
  #text = '';
  #revision = 0;
  #additionCount = 0;
  /** The revision of the cancelled addition that the next one replaces, or 0. */
  #nextRevision = 0;

  constructor(job: Job, view: JobView) {
    this.#job = job;
    this.#view = view;
  }

  /** They hold while nothing was written since the last `update`. */
  get compares(): Compare[] {
    return [
      when.changed(toPlanPath(this.#job), '=', this.#revision),
      when.changed(toAdditionPath(this.#job, this.#additionCount), '=', this.#nextRevision),
    ];
  }

  update(): void {
    const file = this.#view.get(toPlanPath(this.#job));
    if ((file?.revision ?? 0) !== this.#revision) {
      this.#text = file?.text() ?? '';
      this.#revision = file?.revision ?? 0;
      this.#additionCount = 0;
      this.plan = parsePlan(this.#job.worker, this.#text);
    }
    for (; ; this.#additionCount++) {
      const addition = this.#view.get(toAdditionPath(this.#job, this.#additionCount));
      this.#nextRevision = addition?.revision ?? 0;
      const { added, plan } = parseRecord(addition?.text() ?? '') ?? {};
      if (plan !== this.#revision || !Array.isArray(added) || !added.every(Array.isArray)) return;
      const idsByIndex = Map.groupBy(added, ([index]) => index);
      this.plan = this.plan.map((one, index) => {
        const ids = idsByIndex.get(index)?.map(([, id]) => id);
        return ids === undefined ? one : { ...one, shards: one.shards.concat(ids) };
      });
    }
  }

  /**
   * Returns the write that stores `next`, if it needs one.
   *
   * @param mayAdd True if `next` has the same workers and moves no shard, and all workers read additions.
   */
  toWrites(next: Plan, mayAdd: boolean): Operation[] {
    const job = this.#job;
    const shardCount = next.reduce((sum, { shards }) => sum + shards.length, 0);
    const additionsMax = Math.floor(shardCount / shardsPerAddition);
    if (mayAdd && this.#additionCount < additionsMax) {
      const planned = new Set(this.plan.flatMap(({ shards }) => shards));
      const added = next.flatMap(({ shards }, index) =>
        shards.filter((id) => !planned.has(id)).map((id) => [index, id]),
      );
      if (added.length === 0) return [];
      const text = JSON.stringify({ plan: this.#revision, added });
      if (added.length < additionsMax) return [put(toAdditionPath(job, this.#additionCount), text)];
    }
    const text = formatPlan(job.worker, next);
    const isStored = text === this.#text && this.#additionCount === 0;
    return isStored ? [] : [put(toPlanPath(job), text)];
  }
}
