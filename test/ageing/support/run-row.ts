// Repeats the operation of a row until every figure stays level, or is shown to grow.
import { onTestFinished } from 'vitest';
import { rejectUnknownOptions } from '../../support/options.ts';
import { operatorSecret, type Rig } from './rig.ts';
import { Visitor } from './visitor.ts';

export const modes = ['one connection', 'new connections', 'restarts'] as const;

export type Row = {
  /** The kinds of request that the operation sends, by protocol, separated by spaces. */
  readonly covers?: Record<string, string>;
  /** Leaves nothing behind. `name` never repeats, and `prepared` is the result of `prepare`. */
  readonly run: (visitor: Visitor, name: string, rig: Rig, prepared: any) => Promise<unknown>;
  readonly prepare?: (rig: Rig) => Promise<unknown>;
  /** Runs before each measurement, to remove what the product retains by design, such as etcd's history. */
  readonly settle?: (rig: Rig, prepared: any) => Promise<unknown>;
  readonly leaderOptions?: (rig: Rig) => Promise<object>;
  readonly isOperator?: boolean;
  /** The operations in the first round, and how many run at once. */
  readonly count?: number;
  readonly lanes?: number;
  readonly modes?: readonly (typeof modes)[number][];
  /** The node of the visitors. */
  readonly node?: string;
  /** By default, it restarts that node. */
  readonly restart?: (rig: Rig, prepared: any) => Promise<unknown>;
};
const rowFields =
  'covers run prepare settle leaderOptions isOperator count lanes modes node restart'.split(' ');

/** The growth in one round that still counts as level. Other units have none. */
const noiseByUnit = { bytes: 32 * 1024, 'bytes on disk': 16 * 1024, descriptors: 3 };
/** Bounded records, such as the leader's list of forwarded batches, take many rounds to fill. */
const noiseBytesPerOperation = 64;
/** The memory that the caches of a process may gain before they are full. */
const cacheBytesMax = 6 * 2 ** 20;
const roundsMax = 7;
/** A long name makes a retained one stand out. */
const nameLength = 200;

let nameCount = 0;
const createName = () => `${nameCount++}`.padStart(8, '0').padStart(nameLength, 'n');

export const createVisitor = (rig: Rig, { isOperator, node = 'follower' }: Row) =>
  new Visitor(rig.nodes[node], isOperator ? operatorSecret : rig.accountSecret, createName());

/** The history is so short that a request on a slow machine can outlast it. */
const isCompacted = (error) =>
  error.code === 'ERR_COMPACTED' || /returned 410|failed with 4 /.test(error.message);

/** Returns the growth per operation of each figure in its last round, and the figures that kept growing. */
export async function runRow(rig: Rig, row: Row, mode: string, prepared: unknown) {
  rejectUnknownOptions(row, rowFields);
  const {
    count: fullCount = 300,
    lanes = 10,
    node = 'follower',
    restart = () => rig.restart(node),
  } = row;
  const visitors = Array.from({ length: lanes }, () => createVisitor(rig, row));
  const closeVisitors = () => Promise.all(visitors.map((visitor) => visitor.close()));
  onTestFinished(closeVisitors);

  async function playRound(count: number) {
    let left = count;
    const runLane = async (lasting: Visitor) => {
      while (left-- > 0) {
        const [visitor, name] = [
          mode === 'new connections' ? createVisitor(rig, row) : lasting,
          createName(),
        ];
        const running = row.run(visitor, name, rig, prepared).catch((error) => {
          if (!isCompacted(error)) throw error;
          left++;
        });
        await Promise.all([running, rig.changeTree(name)]);
        if (visitor !== lasting) await visitor.close();
      }
    };
    await Promise.all(visitors.map(runLane));
    await row.settle?.(rig, prepared);
    if (mode === 'restarts') await closeVisitors().then(() => restart(rig, prepared));
    return rig.measure();
  }

  const firstCount = Math.ceil(
    fullCount / { 'one connection': 1, 'new connections': 2, restarts: 5 }[mode],
  );
  const warm = await playRound(Math.ceil(firstCount / 4));
  const growing = new Set(Object.keys(warm));
  const perOperation = {};
  let before = warm;
  for (let round = 0; round < roundsMax && growing.size > 0; round++) {
    const count = firstCount * 2 ** Math.floor(round / 2);
    const after = await playRound(count);
    for (const figure of growing) {
      const unit = figure.split(': ')[1];
      const growth = after[figure] - before[figure];
      const isWithinBudget = unit !== 'bytes' || after[figure] - warm[figure] <= cacheBytesMax;
      const noise =
        (noiseByUnit[unit] ?? 0) + (unit === 'bytes' ? count * noiseBytesPerOperation : 0);
      perOperation[figure] = growth / count;
      if (growth <= noise && isWithinBudget) growing.delete(figure);
    }
    before = after;
  }
  await closeVisitors();
  return { perOperation, growing: [...growing] };
}
