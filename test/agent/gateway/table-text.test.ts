import { crc32 } from 'node:zlib';
import { expect, test } from 'vitest';
import { parseTable } from '../../../src/agent/gateway/table-format.ts';

const cluster = { name: 'local', id: 'CLUSTERAAAAAAAAA', epoch: '1' };
const valid = { cluster, confirmedAtMs: 5, services: [], lapsing: [], routes: [] };

function read(table: unknown) {
  const body = JSON.stringify(table);
  const head = { format: 'doozer gateway table', version: 1, crc32: crc32(body) };
  return parseTable(`${JSON.stringify(head)}\n${body}\n`);
}

test('reads a table with a correct checksum', () => {
  expect(read(valid)).toEqual({ ...valid, holdMsByPath: {}, inherited: [] });
});

test.each([
  [null],
  [{ ...valid, cluster: null }],
  [{ ...valid, confirmedAtMs: 'now' }],
  [{ ...valid, routes: {} }],
  [{ ...valid, services: [[7, '', null, null]] }],
])('gives a reason for malformed contents with a correct checksum: %j', (table) => {
  expect(read(table)).toContain('its contents are malformed');
});
