// Fuzzes the decoder for the blocks of a saved history.
import { ensureEqual, unlessRejected } from '../check.mjs';
import { entriesOf } from '../history.mjs';
import { load } from '../load.mjs';
import { mutateBytes } from '../mutate.mjs';

const { toChange } = await load('protocol/change');
const tree = await load('core/tree/index');
const watch = await load('core/watch/index');

const bytesMax = 2 ** 20;
const options = {
  revisionsMax: 10,
  bytesMax: 8192,
  eventRetentionSweeps: 0,
  eventBytesMax: 4096,
  dropsRoutineFirst: true,
};
const original = new watch.History(options);
original.resetTo(tree.emptyTree());
for (const entry of entriesOf()) {
  const change = toChange(entry);
  const { state, events } = tree.apply(original.current, change);
  original.push(state, events, change.body.envelope?.changeTag, change.body.envelope?.command);
}
const { current } = original;
const blocks = watch.listHistoryBlocks(original, watch.toHistoryEnd(current), bytesMax);
const seeds = Array.from(blocks, ({ encode }) => encode());

export const parsers = [
  {
    name: 'block',
    generate: (random) => mutateBytes(random.pick(seeds), random, { seeds }),
    run(bytes) {
      const decoder = new watch.SavedHistoryDecoder(current, bytesMax, 0);
      const result = unlessRejected(['ERR_DISK_CORRUPT'], () => decoder.push(bytes));
      const history = new watch.History(options);
      history.resetTo(current, decoder);
      for (let at = history.startRevision + 1; at <= current.revision; at++)
        ensureEqual(history.eventAt(at).revision, at, 'the history must have no gaps');
      for (const event of history.listEventsThrough(history.startRevision - 1))
        ensureEqual(history.findEvent(event.revision), event, 'sparse events must be in order');
      return result !== null;
    },
  },
];
