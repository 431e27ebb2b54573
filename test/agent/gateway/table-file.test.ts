import {
  mkdtempSync,
  readdirSync,
  readFileSync,
  statSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import { handleOutages } from '../../../src/agent/gateway/outage.ts';
import { TableFile } from '../../../src/agent/gateway/table-file.ts';
import { limits } from '../../../src/base/index.ts';
import { lineLogger } from '../../support/line-logger.ts';
import { createTable } from './support/tables.ts';

const files = {
  '/service/web/a': { address: '10.0.0.5:80', tags: ['größer'] },
  '/service/web/a.weight': '50',
  '/route/shop.example': { '/': 'web' },
};
const dayMs = limits.tableTrustMs;

/** Saves the table of `given` in a new directory, as a gateway does when it stops. */
async function written(given: ReturnType<typeof createTable> = createTable(files)) {
  const folder = mkdtempSync(join(tmpdir(), 'doozer-table-'));
  const path = join(folder, 'state', 'table');
  const file = new TableFile(path, given.clock, lineLogger(given.lines));
  await file.saveOnChange(given.table, AbortSignal.abort());
  return { folder, path };
}

/** Starts a gateway from the file at `path`, with no reachable cluster. */
async function started(path: string, atMs = Date.now()) {
  const of = createTable(null);
  const saved = await new TableFile(path, of.clock, lineLogger(of.lines)).read();
  if (saved !== null) of.table.loadSaved(saved, atMs);
  const end = new AbortController();
  const { clock, lines, table } = of;
  const parts = {
    table,
    clock,
    logger: lineLogger(lines),
    getOutageReason: () => 'connection refused',
  };
  const bridged = handleOutages(parts, end.signal);
  return {
    ...of,
    end: () => {
      end.abort();
      return bridged;
    },
  };
}

test('falls back to the saved table when the cluster does not respond in time', async () => {
  const { path } = await written();
  expect(statSync(path).mode & 0o777).toBe(0o600);
  expect(statSync(dirname(path)).mode & 0o777).toBe(0o700);
  const { clock, end, lines, table } = await started(path, Date.now() + 60_000);
  await clock.advance(limits.tableWaitMs - 1);
  expect(table.isLoaded).toBe(false);
  await clock.advance(1);
  expect(table.isLoaded).toBe(true);
  expect(table.endpoints('web')).toMatchObject([
    { address: '10.0.0.5:80', tags: ['größer'], weight: 50 },
  ]);
  expect(table.findRoute('shop.example', '/')).toEqual({ service: 'web', tag: null });
  expect(Math.round((table.ageMs ?? 0) / 1000)).toBe(62);
  expect(lines).toEqual([
    'error the cluster is not responding; using the last known table {"ageSeconds":62,"reason":"connection refused"}',
  ]);
  await end();
});

test('keeps a recently deleted instance across a restart, until another one registers', async () => {
  const of = createTable(files);
  of.remove('/service/web/a');
  const { path } = await written(of);
  const { clock, end, set, table } = await started(path);
  await clock.advance(limits.tableWaitMs);
  expect(table.endpoints('web')).toHaveLength(1);
  set('/service/web/b', { address: '10.0.0.6:80' });
  expect(table.endpoints('web')).toMatchObject([{ id: 'b' }]);
  await end();
  const later = await started(path, Date.now() + limits.serviceLengthMs);
  expect(later.table.endpoints('web')).toBeNull();
  await later.end();
});

test('uses addresses that are a day old only if they accept connections', async () => {
  const server = createServer((socket) => socket.destroy());
  await new Promise<void>((listening) => server.listen(0, '127.0.0.1', listening));
  const { port } = server.address() as { port: number };
  const { path } = await written(
    createTable({
      // The health state is a day old too.
      '/service/web/a': { address: `127.0.0.1:${port}`, state: 'failing' },
      '/service/web/b': { address: '127.0.0.1:1' },
      '/service/db/a': { address: '127.0.0.1:1' },
    }),
  );
  const { clock, end, table, tell } = await started(path, Date.now() + dayMs + 1000);
  await clock.advance(limits.tableWaitMs);
  await expect.poll(() => table.isLoaded).toBe(true);
  expect(table.endpoints('web')).toMatchObject([{ id: 'a' }]);
  expect(table.instanceAddress('web', 'b')).toBeNull();
  expect(table.endpoints('db')).toEqual([]);
  // The cached instances are removed as soon as a cluster sends a table without them.
  tell();
  expect(table.endpoints('web')).toBeNull();
  server.close();
  await end();
});

test.each([
  ['empty', () => '', 'the file is empty'],
  ['half written', (text: string) => text.slice(0, text.length / 2), 'the file is corrupt'],
  ['changed', (text: string) => text.replace('10.0.0.5', '10.0.0.6'), 'the file is corrupt'],
  ['from another program', () => '{"some":"json"}\n', 'the file is not a gateway table'],
  [
    'from a later version',
    (text: string) => text.replace('"version":1', '"version":2'),
    'the file has version 2',
  ],
])('logs and ignores a file that is %s', async (_what, change, reason) => {
  const { path } = await written();
  writeFileSync(path, change(readFileSync(path, 'utf8')));
  const { clock, end, lines, table } = await started(path);
  await clock.advance(limits.tableWaitMs);
  expect(table.isLoaded).toBe(false);
  expect(lines[0]).toContain(`ignoring the saved table`);
  expect(lines[0]).toContain(reason);
  expect(lines[1]).toContain('there is no table yet');
  await end();
});

test('writes changes at most once a second, and removes stale temporary files', async () => {
  const { folder, path } = await written();
  const left = `${path}.12345.new`;
  writeFileSync(left, 'half');
  utimesSync(left, 1, 1);
  const { clock, lines, set, table } = createTable(files);
  const file = new TableFile(path, clock, lineLogger(lines));
  await file.read();
  expect(readdirSync(join(folder, 'state'))).toEqual(['table']);
  const end = new AbortController();
  const kept = file.saveOnChange(table, end.signal);
  const holds = (text: string) => () => readFileSync(path, 'utf8').includes(text);
  set('/service/web/b', { address: '10.0.0.6:80' });
  await expect.poll(holds('10.0.0.6')).toBe(true);
  set('/service/web/b', { address: '10.0.0.7:80' });
  await clock.advance(limits.tableWriteMs / 2);
  expect(holds('10.0.0.7')()).toBe(false);
  await clock.advance(limits.tableWriteMs / 2);
  await expect.poll(holds('10.0.0.7')).toBe(true);
  set('/service/web/b', { address: '10.0.0.8:80' });
  end.abort();
  await kept;
  expect(holds('10.0.0.8')()).toBe(true);
  expect(lines).toEqual([]);
});

test('logs an unwritable directory only once', async () => {
  const { folder } = await written();
  const of = createTable(files);
  writeFileSync(join(folder, 'plain'), '');
  const file = new TableFile(join(folder, 'plain', 'table'), of.clock, lineLogger(of.lines));
  await file.saveOnChange(of.table, AbortSignal.abort());
  await file.saveOnChange(of.table, AbortSignal.abort());
  expect(of.lines).toEqual([expect.stringContaining('failed to save the table')]);
});
