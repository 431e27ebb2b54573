import { etcdErrors } from '../../src/protocol/etcd/index.ts';
import { Violation } from '../witness.ts';
import type { EtcdCounts } from './counts.ts';
import { formatKey, formatRecord } from './format.ts';
import { predict } from './model.ts';
import { quotaRejection, type RequestRecord } from './records.ts';
import type { EtcdTimeline } from './timeline.ts';

/**
 * Checks these rules, with the order of the log as the order of operations:
 *
 * - `etcdLinearizable`: each response is what the model predicts at some moment between the start
 *   and the end of its request, and the next entry has exactly the predicted effect. A serializable
 *   read may use any earlier moment.
 * - `etcdOutcome`: every entry is the effect of one request that succeeded or whose outcome is
 *   unknown, and no put takes effect twice.
 */
export function checkRequests(
  timeline: EtcdTimeline,
  records: readonly RequestRecord[],
  counts: EtcdCounts,
): void {
  const claimed = new Set<number>();
  for (const record of records) {
    if (record.outcome === 'failed') counts.failed++;
    if (record.outcome !== 'answered') continue;
    const position = findPosition(timeline, record, claimed);
    if (position < timeline.findPositionBefore(record.beganMs)) counts.staleReads++;
    countRequest(record, counts);
  }
  const unknown = new Set(records.filter(({ outcome }) => outcome === 'unknown'));
  for (const [position, moment] of timeline.states.entries()) {
    if (moment.cause !== 'client' || claimed.has(position)) continue;
    const before = timeline.at(position - 1);
    const source = [...unknown].find(
      ({ beganMs, request }) =>
        beganMs <= moment.appliedAtMs &&
        predict(timeline, before, request).matchesNextState?.(moment) === true,
    );
    if (source === undefined) {
      const changes = moment.changes.map(({ kv }) => formatKey(kv));
      throw new Violation(
        'etcdOutcome',
        `the entry applied at ${moment.appliedAtMs.toFixed(1)} leaves revision ${moment.revision}, compaction ${moment.compactRevision} and leases [${[...moment.leases]}] with [${changes}], but no request that may have taken effect explains it`,
      );
    }
    counts.unknownApplied++;
    // Several deletes can explain the same entry, so only a unique value uses up its request.
    if (moment.changes.some(({ kv }) => kv.version > 0)) unknown.delete(source);
  }
}

/** Returns the position of the moment at which the request ran, and claims its effect. */
function findPosition(timeline: EtcdTimeline, record: RequestRecord, claimed: Set<number>): number {
  const { request, answer, beganMs, endedMs } = record;
  const first =
    request.kind === 'range' && request.serializable ? 0 : timeline.findPositionBefore(beganMs);
  const last = timeline.findPositionKnownAt(endedMs);
  const possible = new Set<string>();
  for (let position = last; position >= first; position--) {
    const { expectedResponse: predicted, matchesNextState: isEffect } = predict(
      timeline,
      timeline.at(position),
      request,
    );
    possible.add(predicted);
    if (predicted !== answer) continue;
    if (isEffect === null) return position;
    const next = position < last && !claimed.has(position + 1) ? timeline.at(position + 1) : null;
    if (next?.cause !== 'client' || !isEffect(next)) continue;
    claimed.add(position + 1);
    return position;
  }
  throw new Violation(
    'etcdLinearizable',
    `${formatRecord(record)} fits no entry during the request; the model allows: ${[...possible].slice(0, 8).join(' | ')}`,
  );
}

function countRequest({ request, answer }: RequestRecord, counts: EtcdCounts): void {
  if (answer === etcdErrors.compacted.message) counts.compactedRequests++;
  if (answer === quotaRejection) counts.quotaRefusals++;
  if (answer.startsWith('etcdserver')) return;
  if (request.kind === 'range') counts[request.revision === 0 ? 'reads' : 'pastReads']++;
  else if (request.kind === 'txn') counts[/^txn@\d+ true/.test(answer) ? 'ifTrue' : 'ifFalse']++;
  else counts[request.kind === 'compact' ? 'compactions' : 'writes']++;
}
