import { crc32 } from 'node:zlib';
import { decodeText, isRecord, utf8 } from '../../base/index.ts';
import type { ServiceFile } from '../../core/services/index.ts';

/** Identifies the cluster that a table came from. */
export type TableCluster = {
  readonly name: string;
  readonly id: string;
  readonly epoch: string;
};

/** A table as stored on disk. */
export type SavedTable = {
  readonly cluster: TableCluster;
  /** When the cluster last confirmed the table, in ms since the Unix epoch. */
  readonly confirmedAtMs: number;
  readonly services: readonly ServiceFile[];
  /** Instances that were recently deleted, and are still used while their service has no others. */
  readonly lapsing: readonly ServiceFile[];
  readonly routes: readonly ServiceFile[];
  /** For each path in `lapsing`, how long after `confirmedAtMs` it may be retained. Since 0.8.0. */
  readonly holdMsByPath: Readonly<Record<string, number>>;
  /** The paths in `services` and `routes` that only an earlier cluster had. Since 0.8.0. */
  readonly inherited: readonly string[];
};

const format = 'doozer gateway table';
const version = 1;

type FileLine = readonly [path: string, body: string, lease: number | null, atMs: number | null];

/** Serialises a table as a header line (format, version and checksum) and a line of JSON. */
export function formatTable(table: SavedTable): string {
  const { lapsing, routes, services } = table;
  const rest = JSON.stringify({
    ...table,
    services: toFileLines(services),
    lapsing: toFileLines(lapsing),
    routes: toFileLines(routes),
  });
  return `${JSON.stringify({ format, version, crc32: crc32(rest) })}\n${rest}\n`;
}

/** Parses the output of `formatTable`. Returns a human-readable reason if the table is unusable. */
export function parseTable(text: string): SavedTable | string {
  if (text === '') return 'the file is empty';
  const [head = '', rest = ''] = text.split('\n');
  const header = tryParseJson(head) as {
    format?: unknown;
    version?: unknown;
    crc32?: unknown;
  } | null;
  if (header?.format !== format) return 'the file is not a gateway table';
  if (header.version !== version)
    return `the file has version ${JSON.stringify(header.version)}, but this program uses version ${version}`;
  if (header.crc32 !== crc32(rest)) return 'the file is corrupt';
  const table = tryParseJson(rest);
  if (!isStoredTable(table)) return 'its checksum is correct, but its contents are malformed';
  const { cluster, confirmedAtMs, holdMsByPath = {}, inherited = [], ...files } = table;
  return {
    cluster,
    confirmedAtMs,
    holdMsByPath,
    inherited,
    services: files.services.map(toServiceFile),
    lapsing: files.lapsing.map(toServiceFile),
    routes: files.routes.map(toServiceFile),
  };
}

type StoredTable = Pick<SavedTable, 'cluster' | 'confirmedAtMs'> &
  Partial<Pick<SavedTable, 'holdMsByPath' | 'inherited'>> &
  Readonly<Record<'services' | 'lapsing' | 'routes', readonly FileLine[]>>;

function isStoredTable(value: unknown): value is StoredTable {
  const {
    cluster,
    confirmedAtMs,
    holdMsByPath = {},
    inherited = [],
    lapsing,
    routes,
    services,
  } = asRecord(value);
  const { epoch, id, name } = asRecord(cluster);
  return (
    [name, id, epoch].every((field) => typeof field === 'string') &&
    typeof confirmedAtMs === 'number' &&
    Number.isFinite(confirmedAtMs) &&
    isRecord(holdMsByPath) &&
    Object.values(holdMsByPath).every(Number.isFinite) &&
    Array.isArray(inherited) &&
    [services, lapsing, routes].every((lines) => Array.isArray(lines) && lines.every(isFileLine))
  );
}

const asRecord = (value: unknown): Readonly<Record<string, unknown>> =>
  (value ?? {}) as Record<string, unknown>;

const isFileLine = (line: unknown): boolean =>
  Array.isArray(line) &&
  typeof line[0] === 'string' &&
  typeof line[1] === 'string' &&
  [line[2], line[3]].every((field) => field === null || typeof field === 'number');

function tryParseJson(text: string): unknown {
  try {
    return JSON.parse(text) as unknown;
  } catch {
    return null;
  }
}

/** Skips files that are not valid UTF-8, since they cannot be valid registrations or routes. */
const toFileLines = (files: readonly ServiceFile[]): FileLine[] =>
  files.flatMap(({ atMs, body, lease, path }) => {
    const text = decodeText(body);
    return text === null ? [] : [[path, text, lease, atMs]];
  });

const toServiceFile = ([path, text, lease, atMs]: FileLine): ServiceFile => ({
  path,
  body: utf8(text),
  lease,
  atMs,
});
