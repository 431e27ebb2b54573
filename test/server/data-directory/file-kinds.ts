// The rows and columns of the table of damaged files.
import { expect } from 'vitest';

export type Scene =
  | 'member'
  | 'copyOnWrite'
  | 'replica'
  | 'rejoining'
  | 'seed'
  | 'conflict'
  | 'smallFiles'
  | 'interrupted'
  | 'daemon';

export type FileKind = {
  readonly name: string;
  readonly pattern: RegExp;
  /** Selects one of the matching files, as `Array.at` does. By default all are damaged. */
  readonly at?: number;
  /** The state of the node that has such a file. Only a real daemon has those of `daemon`. */
  readonly scene: Scene;
  /** Set for a whole directory. */
  readonly directory?: string;
  /** True if a stopped node without peers may lose data, provided that it says so. */
  readonly hasData?: boolean;
  /** True if a node without peers may lose single keys, provided that it lists them. */
  readonly hasValues?: boolean;
  /** True if the node writes to it through an open descriptor. Such a file gets further faults. */
  readonly isOpen?: boolean;
  /** True if no start reads its contents, so that a running node need not replace it at once. */
  readonly isExpendable?: boolean;
};

const valueFile = /^values\/\d+\.val$/;
const segment = /^log\/\d+\.seg$/;

export const fileKinds: readonly FileKind[] = [
  { name: 'node', pattern: /^node$/, scene: 'member' },
  { name: 'state', isOpen: true, pattern: /^state$/, scene: 'member' },
  { name: 'starts', pattern: /^starts$/, scene: 'member' },
  { name: 'an old segment', isExpendable: true, pattern: segment, at: 1, scene: 'member' },
  { name: 'a middle segment', pattern: segment, at: -2, scene: 'member', hasData: true },
  {
    name: 'the last segment',
    isOpen: true,
    pattern: segment,
    at: -1,
    scene: 'member',
    hasData: true,
  },
  {
    name: 'the preallocated segment',
    isOpen: true,
    isExpendable: true,
    pattern: /^log\/prepared$/,
    scene: 'member',
  },
  { name: 'the snapshot', pattern: /^snapshots\/.*\.snap$/, scene: 'member' },
  { name: 'an old value file', pattern: valueFile, at: 0, scene: 'member', hasValues: true },
  {
    name: 'the last value file',
    pattern: valueFile,
    at: -1,
    scene: 'member',
    hasValues: true,
    isOpen: true,
  },
  { name: 'values/', pattern: /^values\//, directory: 'values', scene: 'member', hasValues: true },
  {
    name: 'the marker of damaged values',
    pattern: /^values\/damaged$/,
    scene: 'member',
    isExpendable: true,
  },
  { name: 'history', pattern: /^history$/, scene: 'member' },
  { name: 'clock', pattern: /^clock$/, scene: 'smallFiles' },
  { name: 'the reserves', pattern: /^reserve(\.start)?$/, scene: 'member' },
  {
    name: 'headroom/',
    isExpendable: true,
    pattern: /^headroom\//,
    directory: 'headroom',
    scene: 'copyOnWrite',
  },
  {
    name: 'leftovers of a crash',
    isExpendable: true,
    pattern: /\.part$|^log\/again$/,
    scene: 'member',
  },
  {
    name: 'staging/',
    isExpendable: true,
    pattern: /^staging\//,
    directory: 'staging',
    scene: 'member',
  },
  { name: 'log/', pattern: /^log\//, directory: 'log', scene: 'member', hasData: true },
  { name: 'snapshots/', pattern: /^snapshots\//, directory: 'snapshots', scene: 'member' },
  {
    name: 'damaged/',
    isExpendable: true,
    pattern: /^damaged\//,
    directory: 'damaged',
    scene: 'member',
  },
  { name: 'replica', pattern: /^replica$/, scene: 'replica' },
  { name: "a replica's snapshot", pattern: /^snapshots\/.*\.snap$/, scene: 'replica' },
  { name: "a replica's last segment", pattern: segment, at: -1, scene: 'replica' },
  { name: 'rejoin', pattern: /^rejoin$/, scene: 'rejoining' },
  {
    name: 'aside/',
    isExpendable: true,
    pattern: /^aside\//,
    directory: 'aside',
    scene: 'rejoining',
  },
  { name: 'seed-vote', pattern: /^seed-vote$/, scene: 'seed' },
  { name: 'conflict', pattern: /^conflict$/, scene: 'conflict' },
  { name: 'reverts', pattern: /^reverts$/, scene: 'smallFiles' },
  { name: 'unmerged', isExpendable: true, pattern: /^unmerged$/, scene: 'member' },
  { name: 'unfinished', pattern: /^unfinished$/, scene: 'interrupted' },
  { name: 'lock', pattern: /^lock$/, scene: 'daemon' },
  { name: 'peers', pattern: /^peers$/, scene: 'daemon' },
  { name: 'a certificate', pattern: /^tls\/[a-z]+\.pem$/, scene: 'daemon' },
  { name: 'a private key', pattern: /^tls\/[a-z]+-key\.pem$/, scene: 'daemon' },
  { name: 'tls/', pattern: /^tls\//, directory: 'tls', scene: 'daemon' },
];

/** A new kind of file in one of these directories needs a row of its own. */
const itemised = ['log', 'snapshots', 'values', 'tls'];

export function expectKnownKinds(paths: readonly string[]): void {
  const rows = fileKinds.filter(({ directory }) => !itemised.includes(directory));
  const unknown = paths.filter((path) => !rows.some(({ pattern }) => pattern.test(path)));
  expect(unknown, 'files that the table lacks').toEqual([]);
}

export function selectFiles({ name, pattern, at }: FileKind, paths: readonly string[]): string[] {
  expectKnownKinds(paths);
  const matching = paths.filter((path) => pattern.test(path)).sort();
  expect(matching.at(at ?? 0), `a file for the row "${name}"`).toBeDefined();
  return at === undefined ? matching : [matching.at(at)];
}

/** Preallocated files end in zeros, whose loss would prove nothing. */
const usedLength = (bytes: Uint8Array): number =>
  bytes.findLastIndex((byte) => byte !== 0) + 1 || bytes.length;

/** Each returns the new contents of a file, or `null` to delete it. */
export const faults: Record<string, (bytes: Uint8Array) => Uint8Array | null> = {
  deleted: () => null,
  // A segment keeps only its header.
  'cut short': (bytes) => bytes.subarray(0, Math.min(1000, usedLength(bytes) >> 6)),
  truncated: (bytes) => bytes.subarray(0, Math.floor(usedLength(bytes) * 0.9)),
  corrupted: (bytes) => {
    const changed = bytes.length === 0 ? Uint8Array.of(0) : Uint8Array.from(bytes);
    const end = usedLength(changed);
    const before = end - Math.min(500, Math.ceil(end / 8));
    const at = changed.subarray(0, before).findLastIndex((byte) => byte !== 0);
    changed[at < 0 ? before : at] ^= 0x80;
    return changed;
  },
};
