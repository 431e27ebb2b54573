// Local and stored files: AWS profiles, the gateway's table, and the file lists of `doozer run -keep`.
import { crc32 } from 'node:zlib';
import { ensure, unlessRejected } from '../check.mjs';
import { load } from '../load.mjs';
import { encodeText, mutateText, valueMutator } from '../mutate.mjs';

const { parseTable, formatTable } = await load('agent/gateway/table-format');
const { decodeManifest, encodeManifest } = await load('agent/supervisor/keep/save-list');

const jsonWords = [...'{}[]",:', 'null', '[]', '{}', '{"toString":1}', '-1', '"x"', '../'];

/** Mutates JSON as text, or changes a few values, some to another type. */
function jsonGenerator(text) {
  const value = JSON.parse(text);
  const mutateValue = valueMutator([value]);
  const others = [null, 1, 'x', [], {}, { toString: 1 }, undefined];
  return (random) => {
    if (random.oneIn(3)) return mutateText(text, random, { words: jsonWords });
    const retype = (_, field) => (random.oneIn(60) ? structuredClone(random.pick(others)) : field);
    return JSON.stringify(mutateValue(value, random), retype) ?? '';
  };
}

const file = (path, text, lease) => ({ path, body: encodeText(text), lease, atMs: lease && 1000 });
const [tableHead, tableBody] = formatTable({
  cluster: { name: 'test', id: 'CLUSTERAAAAAAAAA', epoch: '1' },
  confirmedAtMs: 1_700_000_000_000,
  services: [file('/service/web/a', '{"address":"10.0.0.5:80"}', 7)],
  lapsing: [file('/service/web/b', '{"address":"10.0.0.6:80"}', 8)],
  routes: [file('/route/shop', '{"/":"web"}', null)],
}).split('\n');
const [generateHead, generateBody] = [tableHead, tableBody].map(jsonGenerator);

const entry = (path, kind, more) => ({
  path,
  kind,
  mode: 0o644,
  uid: 0,
  gid: 0,
  changedMs: 5,
  parts: [],
  ...more,
});
const list = await encodeManifest({
  format: 1,
  savedAt: '2024-01-01T00:00:00.000Z',
  isConsistent: true,
  entries: [
    entry('d', 'folder'),
    entry('d/f', 'file', { parts: [['0123456789abcdef', 0, 10]] }),
    entry('l', 'link', { target: 'd/f' }),
  ],
});

export const parsers = [
  {
    name: 'gateway table',
    generate(random) {
      if (random.oneIn(5)) return `${generateHead(random)}\n${tableBody}\n`;
      const body = generateBody(random);
      return `${JSON.stringify({ ...JSON.parse(tableHead), crc32: crc32(body) })}\n${body}\n`;
    },
    run(text) {
      const table = parseTable(text);
      if (typeof table === 'string') return false;
      const files = [...table.services, ...table.lapsing, ...table.routes];
      const strings = [table.cluster.name, table.cluster.id, ...files.map(({ path }) => path)];
      ensure(
        strings.every((it) => typeof it === 'string'),
        'names and paths must be strings',
      );
      ensure(typeof table.confirmedAtMs === 'number', 'confirmedAtMs must be a number');
      ensure(
        typeof parseTable(formatTable(table)) !== 'string',
        'a parsed table must parse again after formatting',
      );
      return true;
    },
  },
  {
    name: 'save list',
    generate: jsonGenerator(Buffer.from(list).toString()),
    run(text) {
      const errors = ['ERR_BACKUP_CORRUPT', 'ERR_STORE_REFUSED'];
      const decoded = unlessRejected(errors, () => decodeManifest('list', encodeText(text)));
      for (const { parts, path } of decoded?.entries ?? []) {
        // Names are written as Latin-1, which keeps the low byte of each character.
        const segments = Buffer.from(path, 'latin1').toString('latin1').split('/');
        ensure(
          !segments.some((it) => ['', '.', '..'].includes(it)),
          'a path must stay inside its directory',
        );
        for (const [pack, from, bytes] of parts) {
          ensure(
            typeof pack === 'string' && from >= 0 && bytes >= 0,
            'each part of a file must be a valid range of a pack',
          );
        }
      }
      return decoded !== null;
    },
  },
];
