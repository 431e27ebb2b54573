import type { WatchResponse } from '../../src/protocol/etcd/index.ts';
import { Violation } from '../witness.ts';
import type { EtcdCounts } from './counts.ts';
import { formatEvent, formatRecord } from './format.ts';
import { isInRange, type WatchRecord } from './records.ts';
import type { EtcdTimeline } from './timeline.ts';

/**
 * Checks these rules for one watch:
 *
 * - `etcdWatch`: it receives every matching event once and in order, with its previous value, and
 *   all events of a revision in one response. It is cancelled only if a revision that it needs was
 *   compacted.
 * - `etcdProgress`: a response without events follows all events up to its revision, and that
 *   revision is neither below the watch's start nor below an event that it has received.
 */
export class WatchCheck {
  readonly #timeline: EtcdTimeline;
  readonly #watch: WatchRecord;
  readonly #counts: EtcdCounts;
  #nextRevision: number;

  constructor(timeline: EtcdTimeline, watch: WatchRecord, counts: EtcdCounts) {
    this.#timeline = timeline;
    this.#watch = watch;
    this.#counts = counts;
    this.#nextRevision = watch.startRevision;
  }

  run(): void {
    for (const { atMs, response } of this.#watch.responses) {
      const known = this.#timeline.at(this.#timeline.findPositionKnownAt(atMs));
      const revision = response.header?.revision ?? 0;
      if (revision > known.revision) this.#fail('etcdWatch', `revision ${revision} does not exist`);
      if (response.canceled) this.#checkCancelled(response, known.compactRevision);
      else if (response.created) this.#nextRevision ||= revision + 1;
      else if (response.events.length === 0) this.#checkProgress(revision);
      else this.#checkEvents(response, known.compactRevision);
    }
  }

  #checkCancelled({ compactRevision, cancelReason }: WatchResponse, compacted: number): void {
    this.#counts.watchesCompacted++;
    if (this.#nextRevision < compactRevision && compactRevision <= compacted) return;
    const reason = `it was cancelled with compaction ${compactRevision} and reason "${cancelReason}"`;
    this.#fail('etcdWatch', `${reason}, and the store is compacted at ${compacted}`);
  }

  #checkProgress(revision: number): void {
    this.#counts.progress++;
    const [missed] = this.#expectedEventsThrough(revision);
    if (missed !== undefined) this.#fail('etcdProgress', `progress to ${revision} skips ${missed}`);
    if (revision < Math.max(this.#watch.startRevision, this.#nextRevision - 1)) {
      this.#fail('etcdProgress', `progress goes back to ${revision}`);
    }
    this.#nextRevision = revision + 1;
  }

  #checkEvents({ events, header }: WatchResponse, compacted: number): void {
    const last = events.at(-1)?.kv?.modRevision ?? 0;
    const actual = events.map(({ type, kv, prevKv }) => formatEvent(type, kv, prevKv)).join('; ');
    const expected = this.#expectedEventsThrough(last).join('; ');
    if (actual !== expected || (header?.revision ?? 0) < last) {
      this.#fail('etcdWatch', `it received [${actual}] at ${header?.revision}, not [${expected}]`);
    }
    const isAtCompaction =
      this.#nextRevision === compacted && events[0]?.kv?.modRevision === compacted;
    if (isAtCompaction) this.#counts.watchesAtCompaction++;
    this.#counts.events += events.length;
    this.#nextRevision = last + 1;
  }

  #expectedEventsThrough(last: number): string[] {
    const { filters, prevKv } = this.#watch;
    return this.#timeline.states
      .filter(({ revision }) => revision >= this.#nextRevision && revision <= last)
      .flatMap(({ changes }) => changes)
      .flatMap(({ kv, previous }) => {
        const type = kv.version === 0 ? 'DELETE' : 'PUT';
        if (!isInRange(kv.key, this.#watch) || filters.includes(`NO${type}`)) return [];
        return formatEvent(type, kv, prevKv ? previous : null);
      });
  }

  #fail(rule: string, reason: string): never {
    const { responses: _, ...watch } = this.#watch;
    throw new Violation(
      rule,
      `${formatRecord(watch)} is at revision ${this.#nextRevision}, but ${reason}`,
    );
  }
}
