import { EtcdKeyValue, type TreeState } from '../../src/core/tree/index.ts';
import type { ReplayedEntry } from '../checkers/commands.ts';
import { Violation } from '../witness.ts';
import { type ClockBounds, checkLeases } from './check-leases.ts';
import { MemberCheck } from './check-members.ts';
import { checkRequests } from './check-requests.ts';
import { WatchCheck } from './check-watches.ts';
import { createEtcdCounts } from './counts.ts';
import { formatKey } from './format.ts';
import { EtcdRecords } from './records.ts';
import { EtcdTimeline } from './timeline.ts';

/** Checks what the etcd clients of a run observed against the committed log. */
export class EtcdChecker {
  readonly counts = createEtcdCounts();
  readonly records = new EtcdRecords();
  readonly members = new MemberCheck(this.counts);
  readonly #timeline = new EtcdTimeline();
  /** When any node first applied each entry, by log index. */
  readonly #appliedAtMsByIndex: number[] = [];

  /** The etcd revision at the end of the replayed log. */
  get revision(): number {
    return this.#timeline.latest.revision;
  }

  onApplied(index: number, nowMs: number): void {
    this.#appliedAtMsByIndex[index] ??= nowMs;
  }

  /** Takes the next entry of the replayed log, and the state after it. */
  onReplayed(entry: ReplayedEntry, state: TreeState): void {
    const { etcd } = state;
    if (etcd === null) return;
    this.members.onReplayed(state);
    const { compactRevision } = this.#timeline.latest;
    this.#timeline.add(entry, this.#appliedAtMsByIndex[entry.index] ?? 0, etcd.compactRevision);
    if (entry.events.length > 0 && etcd.compactRevision > compactRevision) {
      this.counts.automaticCompactions++;
    }
  }

  /** Checks the rule `etcdState`: a node's index has the model's keys after the same entries. */
  compareState(id: string, { etcd }: TreeState): void {
    if (etcd === null) return;
    const { keys, revision } = this.#timeline.latest;
    const held = [
      etcd.revision,
      ...[...etcd.keys].map((kv) => formatKey(new EtcdKeyValue(kv))).sort(),
    ].join(' ');
    const expected = [revision, ...[...keys.values()].map(formatKey).sort()].join(' ');
    if (held !== expected) throw new Violation('etcdState', `${id} has ${held}, not ${expected}`);
  }

  /** Runs the checks that need the whole log. */
  finish(clocks: ClockBounds): void {
    const { counts, records } = this;
    this.members.finish();
    checkRequests(this.#timeline, records.requests, counts);
    checkLeases(this.#timeline, records.leases, clocks, counts);
    for (const watch of records.watches) new WatchCheck(this.#timeline, watch, counts).run();
  }
}
