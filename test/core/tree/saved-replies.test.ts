// @slow
import { expect, test } from 'vitest';
import { createPrng } from '../../../src/base/index.ts';
import { SavedReplies, type SavedReply } from '../../../src/core/tree/saved-replies.ts';

const saved = (seq: number, bytes = 0): SavedReply =>
  ({ seq, bytes, reply: { kind: 'applied', revision: seq } }) as never;

test('every version contains exactly the replies that were added, in any insertion order', () => {
  const random = createPrng(5);
  type Model = { readonly replies: SavedReplies; readonly seqs: readonly number[] };
  let now: Model = { replies: SavedReplies.of(), seqs: [] };
  let [next, ackedBelow] = [1, 1];
  const all: Model[] = [now];
  const skipped: number[] = [];
  for (let i = 0; i < 3000; i++) {
    // Sometimes continue from the previous version, as after a rejected request.
    const from = random.below(20) === 0 ? (all.at(-2) ?? now) : now;
    if (random.below(8) === 0) skipped.push(next++);
    const late = random.below(4) === 0 ? skipped.shift() : undefined;
    const seq = late !== undefined && late >= ackedBelow ? late : next++;
    if (from.seqs.includes(seq)) continue;
    ackedBelow = Math.max(ackedBelow, seq - random.below(300));
    const bytes = random.below(10) === 0 ? 7 : 0;
    const kept = from.seqs.filter((one) => one >= ackedBelow);
    const gone = from.replies.repliesBelow(ackedBelow);
    expect(gone).toHaveLength(from.seqs.length - kept.length);
    now = {
      replies: from.replies.withAddedAndEvicted(saved(seq, bytes), gone),
      seqs: [...kept, seq].sort((a, b) => a - b),
    };
    all.push(now);
  }
  for (const { replies, seqs } of all.filter((_, i) => i % 50 === 0 || i > 2900)) {
    expect([...replies].map(({ seq }) => seq)).toEqual(seqs);
    expect(replies.length).toBe(seqs.length);
    for (const seq of [0, seqs[0] ?? 0, (seqs.at(-1) ?? 0) + 1, seqs[seqs.length >> 1] ?? 0]) {
      expect(replies.find(seq)?.seq ?? null).toBe(seqs.includes(seq) ? seq : null);
    }
  }
});
