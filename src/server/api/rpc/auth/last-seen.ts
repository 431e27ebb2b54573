import { limits, utf8 } from '../../../../base/index.ts';
import { accessFolder, childOf, seenFolder } from '../../../../core/paths/index.ts';
import { formatSeen, type LastSeen, msOf, parseSeen } from '../../../../protocol/index.ts';
import { timeText } from '../../../../protocol/native/index.ts';
import type { NodeHandle } from '../../../node/index.ts';

/** A client that was just active. `isOld` is true if it used an older secret of its account. */
export type ClientSeen = {
  readonly name: string;
  readonly address: string;
  readonly isOld: boolean;
};

/** Records in the tree when a named client was last seen, unless any node has done so recently. */
export function noteSeen(
  node: NodeHandle,
  { name, address, isOld }: ClientSeen,
  wallMs: number,
): void {
  const path = childOf(seenFolder, name);
  const before = node.view().files.get(path);
  const known = before === undefined ? null : parseSeen(before.body);
  if (known !== null && isNoted(known, isOld, wallMs)) return;
  const seen = { at: timeText(wallMs), address };
  const body = formatSeen({ ...seen, old: isOld ? seen : (known?.old ?? null) });
  node.propose(
    {
      kind: 'transaction',
      compares: [
        { kind: 'exists', path: childOf(accessFolder, name), exists: true },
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

function isNoted({ at, old }: LastSeen, isOld: boolean, wallMs: number): boolean {
  const isWithin = (ms: number, noted: string) => Math.abs(wallMs - msOf(noted)) < ms;
  // During a rotation, operators watch for the last use of the old secret and the first use of the
  // new one.
  if (isOld) return old !== null && isWithin(limits.accessOldSeenMs, old.at);
  return isWithin(limits.accessSeenMs, at) && at !== old?.at;
}
