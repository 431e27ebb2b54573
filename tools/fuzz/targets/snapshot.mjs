// Fuzzes the decoder for snapshot bodies.
import { ensureEqual, unlessRejected } from '../check.mjs';
import { applyAll, decodeSnapshot, entriesOf, snapshotOf } from '../history.mjs';
import { load } from '../load.mjs';
import { chunksOf } from '../random.mjs';
import { generateSnapshot } from '../snapshots.mjs';

const tree = await load('core/tree/index');

const later = entriesOf().slice(2);
const decode = (chunks) => unlessRejected(['ERR_DISK_CORRUPT'], () => decodeSnapshot(chunks));
const digestOf = (state) => state && tree.formatStateDigest(state);

export const parsers = [
  {
    name: 'state',
    generate: generateSnapshot,
    run(bytes, random) {
      const state = decode([bytes]);
      ensureEqual(
        digestOf(decode(chunksOf(bytes, random))),
        digestOf(state),
        'splitting the input into chunks must not change the result',
      );
      if (state === null) return false;
      ensureEqual(digestOf(decode([snapshotOf(state)])), digestOf(state), 'round trip');
      const index = state.appliedIndex + 1;
      if (Math.max(index, state.revision) < 2 ** 52)
        applyAll([{ ...random.pick(later), index }], state);
      return true;
    },
  },
];
