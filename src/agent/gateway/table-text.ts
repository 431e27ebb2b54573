import { crc32 } from 'node:zlib';
import { decodeText, utf8 } from '../../base/index.ts';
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
};

const format = 'doozer gateway table';
const version = 1;

type FileLine = readonly [path: string, body: string, lease: number | null, atMs: number | null];

/** Serialises a table as a header line (format, version and checksum) and a line of JSON. */
export function tableText(table: SavedTable): string {
  const { cluster, confirmedAtMs, lapsing, routes, services } = table;
  const rest = JSON.stringify({
    cluster,
    confirmedAtMs,
    services: linesOf(services),
    lapsing: linesOf(lapsing),
    routes: linesOf(routes),
  });
  return `${JSON.stringify({ format, version, crc32: crc32(rest) })}\n${rest}\n`;
}

/** Parses the output of `formatTable`. Returns a human-readable reason if the table is unusable. */
export function readTable(text: string): SavedTable | string {
  if (text === '') return 'the file is empty';
  const [head = '', rest = ''] = text.split('\n');
  const is = parsed(head) as { format?: unknown; version?: unknown; crc32?: unknown } | null;
  if (is?.format !== format) return 'the file is not a gateway table';
  if (is.version !== version)
    return `the file has version ${JSON.stringify(is.version)}, but this program uses version ${version}`;
  if (is.crc32 !== crc32(rest)) return 'the file is corrupt';
  const table = parsed(rest);
  if (!isStoredTable(table)) return 'its checksum is correct, but its contents are malformed';
  const { cluster, confirmedAtMs, ...files } = table;
  return {
    cluster,
    confirmedAtMs,
    services: files.services.map(fileOf),
    lapsing: files.lapsing.map(fileOf),
    routes: files.routes.map(fileOf),
  };
}

type StoredTable = Pick<SavedTable, 'cluster' | 'confirmedAtMs'> &
  Readonly<Record<'services' | 'lapsing' | 'routes', readonly FileLine[]>>;

function isStoredTable(value: unknown): value is StoredTable {
  const { cluster, confirmedAtMs, lapsing, routes, services } = fieldsOf(value);
  const { epoch, id, name } = fieldsOf(cluster);
  return (
    [name, id, epoch].every((field) => typeof field === 'string') &&
    typeof confirmedAtMs === 'number' &&
    Number.isFinite(confirmedAtMs) &&
    [services, lapsing, routes].every((lines) => Array.isArray(lines) && lines.every(isFileLine))
  );
}

const fieldsOf = (value: unknown): Readonly<Record<string, unknown>> =>
  (value ?? {}) as Record<string, unknown>;

const isFileLine = (line: unknown): boolean =>
  Array.isArray(line) &&
  typeof line[0] === 'string' &&
  typeof line[1] === 'string' &&
  [line[2], line[3]].every((field) => field === null || typeof field === 'number');

function parsed(text: string): unknown {
  try {
    return JSON.parse(text) as unknown;
  } catch {
    return null;
  }
}

/** Skips files that are not valid UTF-8, since they cannot be valid registrations or routes. */
const linesOf = (files: readonly ServiceFile[]): FileLine[] =>
  files.flatMap(({ atMs, body, lease, path }) => {
    const text = decodeText(body);
    return text === null ? [] : [[path, text, lease, atMs]];
  });

const fileOf = ([path, text, lease, atMs]: FileLine): ServiceFile => ({
  path,
  body: utf8(text),
  lease,
  atMs,
});
