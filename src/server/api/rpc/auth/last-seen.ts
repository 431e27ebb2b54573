import { limits, utf8 } from '../../../../base/index.ts';
import { accessDirectory, joinPath, seenDirectory } from '../../../../core/paths/index.ts';
import {
  formatSeen,
  type LastSeen,
  parseSeen,
  parseTimestamp,
} from '../../../../protocol/index.ts';
import { formatTimestamp } from '../../../../protocol/native/index.ts';
import type { NodeHandle } from '../../../node/index.ts';

/** A client that was just active. `isOld` is true if it used an older secret of its account. */
export type ClientSeen = {
  readonly name: string;
  readonly address: string;
  readonly isOld: boolean;
};

/** Records in the tree when a named client was last seen, unless any node has done so recently. */
export function recordLastSeen(
  node: NodeHandle,
  { name, address, isOld }: ClientSeen,
  wallMs: number,
): void {
  const path = joinPath(seenDirectory, name);
  const before = node.view().files.get(path);
  const known = before === undefined ? null : parseSeen(before.body);
  if (known !== null && isRecentlyRecorded(known, isOld, wallMs)) return;
  const seen = { at: formatTimestamp(wallMs), address };
  const body = formatSeen({ ...seen, old: isOld ? seen : (known?.old ?? null) });
  node.propose(
    {
      kind: 'transaction',
      compares: [
        { kind: 'exists', path: joinPath(accessDirectory, name), exists: true },
        // If several nodes saw the client at the same time, only one write succeeds.
        { kind: 'changed', path, relation: 'equal', revision: before?.changed ?? 0 },
      ],
      ifTrue: [{ kind: 'set', path, body: utf8(body), guard: -1 }],
      ifFalse: [],
    },
    // Failures are ignored, because the next poll retries.
    { applied: () => {}, failed: () => {} },
  );
}

function isRecentlyRecorded({ at, old }: LastSeen, isOld: boolean, wallMs: number): boolean {
  const isWithin = (ms: number, recordedAt: string) =>
    Math.abs(wallMs - parseTimestamp(recordedAt)) < ms;
  // During a rotation, operators watch for the last use of the old secret and the first use of the
  // new one.
  if (isOld) return old !== null && isWithin(limits.oldSecretLastSeenUpdateMs, old.at);
  return isWithin(limits.lastSeenUpdateMs, at) && at !== old?.at;
}
