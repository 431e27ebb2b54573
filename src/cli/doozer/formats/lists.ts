// Finds the directories of an export whose names are 0 to n, and puts their files in that order.
import { limits } from '../../../base/index.ts';
import { NameSample } from '../../kit/output/name-list.ts';
import type { DocumentEntry } from './format.ts';

/** The memory that a buffered file takes beside its name and body. */
const [bytesPerEntry, bytesPerLevel] = [256, 32];

const caveats = {
  notRequested:
    'these lists are printed as maps with the keys 0, 1 and so on unless you add --lists',
  top: 'this list is printed as a map, because "doozer import" needs one at the top; export its parent with --lists',
  gaps: 'these directories are printed as maps, because their numbers have gaps or do not start at 0',
  size: `these lists are printed as maps, because they exceed ${limits.exportListBytesMax} bytes`,
  etcdctl:
    'this list is printed as a map, because "doozer import" would take it for the output of etcdctl',
};

type Caveat = keyof typeof caveats;

type Directory = {
  readonly name: string;
  /** The files and bytes of the export that precede the directory. */
  readonly start: { readonly count: number; readonly bytes: number };
  childCount: number;
  /** Infinite once the directory has a name that is not a number. */
  highestNumber: number;
  /** Why the directory is printed as a map whatever its names are. */
  obstacle: Caveat | null;
  /** Known once the directory has ended. */
  isList: boolean;
};

type BufferedEntry = { readonly entry: DocumentEntry; readonly directories: readonly Directory[] };

const canBecomeList = ({ highestNumber, obstacle }: Directory): boolean =>
  obstacle === null && Number.isFinite(highestNumber);

/**
 * Passes on `entries`, which are in walk order. With `printsLists`, it buffers the files of each directory that may
 * be a list, because a later name can make it a map, and because 10 arrives before 2.
 */
export async function* arrangeLists(
  entries: AsyncIterable<DocumentEntry>,
  { path, printsLists }: { readonly path: string; readonly printsLists: boolean },
  warn: (warning: string) => void,
): AsyncGenerator<DocumentEntry> {
  const affected = new Map<Caveat, NameSample>();
  const open: Directory[] = [];
  const closeTo = (depth: number): void => {
    for (const directory of open.slice(depth).reverse()) {
      const { childCount, highestNumber, obstacle } = directory;
      const gapCount = highestNumber + 1 - childCount;
      directory.isList = gapCount === 0 && obstacle === null;
      // Numbers with more gaps than items are probably ids.
      const caveat = gapCount === 0 ? obstacle : printsLists && gapCount <= childCount && 'gaps';
      if (caveat) {
        const names = open.slice(1).map(({ name }) => `/${name}`);
        const sample = affected.get(caveat) ?? new NameSample();
        affected.set(caveat, sample.add(`${path}${names.join('')}`.replace('//', '/')));
      }
      open.pop();
    }
  };
  let hasRaftTerm = false;
  const findObstacle = (name: string): Caveat | null => {
    if (open.length === 0) return 'top';
    if (!printsLists) return 'notRequested';
    return hasRaftTerm && open.length === 1 && name === 'kvs' ? 'etcdctl' : null;
  };
  const buffered: BufferedEntry[] = [];
  let [count, bytes] = [0, 0];
  for await (const entry of entries) {
    const names = ['', ...entry.name.split('/')];
    let depth = 0;
    while (depth < open.length && open[depth]?.name === names[depth]) depth++;
    closeTo(depth);
    for (const [index, name] of names.slice(depth).entries()) {
      countChild(open.at(-1), name);
      if (depth + index === names.length - 1) break;
      const obstacle = findObstacle(name);
      open.push({
        name,
        start: { count, bytes },
        childCount: 0,
        highestNumber: -1,
        obstacle,
        isList: false,
      });
    }
    hasRaftTerm ||= /^header\/raft_term(?:\/|$)/.test(entry.name);
    buffered.push({ entry, directories: [...open] });
    count++;
    bytes += bytesPerEntry + entry.name.length + entry.body.length + open.length * bytesPerLevel;
    for (const one of open)
      if (bytes - one.start.bytes > limits.exportListBytesMax) one.obstacle ??= 'size';
    const undecidedCount = count - (open.find(canBecomeList)?.start.count ?? count);
    if (buffered.length > undecidedCount)
      yield* sortItems(buffered.splice(0, buffered.length - undecidedCount));
  }
  closeTo(0);
  yield* sortItems(buffered);
  for (const [caveat, sample] of affected) warn(`${caveats[caveat]}: ${sample.format()}`);
}

function countChild(directory: Directory | undefined, name: string): void {
  if (directory === undefined) return;
  const number = /^(?:0|[1-9][0-9]{0,9})$/.test(name) ? Number(name) : Number.POSITIVE_INFINITY;
  directory.childCount++;
  directory.highestNumber = Math.max(directory.highestNumber, number);
}

function sortItems(buffered: readonly BufferedEntry[]): DocumentEntry[] {
  if (!buffered.some(({ directories }) => directories.some(({ isList }) => isList)))
    return buffered.map(({ entry }) => entry);
  return buffered
    .map(({ directories, entry }) => {
      const isItem = directories.map(({ isList }) => isList);
      const names = entry.name.split('/');
      // In walk order, a slash sorts before every other character.
      const order = names.map((name, at) => (isItem[at] ? name.padStart(10) : name)).join('\0');
      return { ...entry, isItem, order };
    })
    .sort((a, b) => (a.order < b.order ? -1 : 1));
}
