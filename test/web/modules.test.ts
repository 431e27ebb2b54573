// The modules of the web view that need no browser.

import { Readable } from 'node:stream';
import { expect, test } from 'vitest';
import { nodeId } from '../../src/base/index.ts';
import { printJson } from '../../src/cli/doozer/formats/json.ts';
import {
  bootFile,
  clusterNameFile,
  controlDirectory,
  dataHolderFile,
  errorFile,
  nameServiceFile,
  nodeDirectoryPath,
  nodeFile,
  nodesDirectory,
  slotPath,
  slotsDirectory,
} from '../../src/core/paths/index.ts';
import { formatExport } from '../../src/web/client/export-json.ts';
import {
  decodeBody,
  decodeText,
  formatHex,
  formatJson,
  formatNumber,
} from '../../src/web/format.ts';
import { directoryList } from '../../src/web/list-id.ts';
import { Model } from '../../src/web/model.ts';
import { readFields } from '../../src/web/on-demand/protobuf.ts';
import { parseLocation, toUrl } from '../../src/web/paths.ts';
import { selectBanner } from '../../src/web/warnings.ts';
import { explainPath } from '../../src/web/words.ts';

/** The files that a node publishes in /ctl/node/ID. */
const nodeFileNames = [
  'addr',
  'applied',
  'disk-quota',
  'hostname',
  'quota',
  'state',
  'version',
  'writable',
];

test('shows bytes as text only if they are printable UTF-8', () => {
  const bytes = (text: string) => new TextEncoder().encode(text);
  expect(decodeText(bytes('h\u00e9llo\n'), false)).toBe('h\u00e9llo\n');
  expect(decodeText(bytes('a\u0000b'), false)).toBeNull();
  expect(decodeText(new Uint8Array([0xff, 0x41]), false)).toBeNull();
  // A truncated body may end in mid-character, but a complete one may not.
  expect(decodeText(bytes('h\u00e9').subarray(0, 2), true)).toBe('h');
  expect(decodeText(bytes('h\u00e9').subarray(0, 2), false)).toBeNull();
  expect([...decodeBody('\u0000\u00ffA')]).toEqual([0, 255, 65]);
});

test('pretty-prints valid JSON and returns null for anything else', () => {
  expect(formatJson('{"a":[1]}')).toBe('{\n  "a": [\n    1\n  ]\n}');
  for (const none of ['{', 'hello', '', null]) expect(formatJson(none)).toBeNull();
  const value = { a: ['x, "{y}": \\', [], { b: {} }, -1.5e-7, true], c: null };
  expect(formatJson(` ${JSON.stringify(value, null, 3)}\n`)).toBe(JSON.stringify(value, null, 2));
  // Large integers keep all their digits.
  expect(formatJson('{"id":9007199254740993}')).toBe('{\n  "id": 9007199254740993\n}');
});

test('formats bytes and numbers for display', () => {
  const line = '000010  41                                               A';
  expect(formatHex(new Uint8Array(17).fill(65)).split('\n')[1]).toBe(line);
  expect([999, 1000, 1234567].map(formatNumber)).toEqual([
    '999',
    '1\u202f000',
    '1\u202f234\u202f567',
  ]);
});

test('a path round-trips through its URL', () => {
  for (const path of ['/', '/a', '/a/b@c:d+e=f~g,h_i', '/ctl/cal/0']) {
    expect(parseLocation(new URL(toUrl(path), 'http://x'))).toMatchObject({ path });
  }
  expect(parseLocation(new URL('http://x/%zz/?filter=%2F*'))).toMatchObject({
    path: '/%zz',
    filter: '/*',
  });
});

test('every system file under /ctl has an explanation', () => {
  const id = nodeId('AAAABBBBCCCCDDDD');
  const own = nodeFileNames.map((name) => nodeFile(id, name));
  const paths = [
    controlDirectory,
    clusterNameFile,
    errorFile,
    slotsDirectory,
    slotPath('0'),
    nodesDirectory,
  ];
  const others = [
    nodeDirectoryPath(id),
    nameServiceFile('c', id),
    bootFile('c'),
    dataHolderFile('c', id),
  ];
  for (const path of [...paths, ...own, ...others]) expect(explainPath(path), path).not.toBeNull();
  expect(explainPath('/svc')).toBeNull();
});

test('the banner shows the most important warning', () => {
  const now = {
    serves: true,
    obstacle: null,
    leader: 'A',
    role: 'follower',
    ageMs: 100,
    heard: 3,
    voters: 3,
    revision: 9,
  };
  const healthy = {
    link: { state: 'open' },
    now,
    latestRevision: 9,
    wanted: 0,
    nowMs: 60_000,
    heardAtMs: 60_000,
    resumed: null,
    replaced: false,
    refused: null,
  };
  const title = (facts: object) => selectBanner({ ...healthy, ...facts })?.title ?? null;
  const ofNow = (facts: object) => title({ now: { ...now, ...facts } });
  expect(title({})).toBeNull();
  expect(title({ link: { state: 'lost', nextTryMs: 61_000 }, now: { ...now, leader: null } })).toBe(
    'No connection to this node.',
  );
  expect(ofNow({ serves: false, leader: null })).toBe('The state of this node is condemned.');
  const blocked = (name: string, blocks: string, facts = {}) =>
    ofNow({ obstacle: { name, blocks, cause: 'c' }, ...facts });
  expect(blocked('draining', 'new-clients')).toBe('This node is not ready: draining.');
  expect(blocked('memory-full', 'new-data')).toBe('This node rejects some requests: memory full.');
  expect(blocked('no-leader', 'cluster')).toBe('No leader.');
  expect(blocked('no-leader', 'cluster', { heard: 1 })).toBe(
    'No leader: this node is partitioned, or a majority is down.',
  );
  expect(ofNow({ ageMs: 1600 })).toMatch(/^This node cannot reach the leader/);
  expect(ofNow({ ageMs: 1600, role: 'leader' })).toMatch(
    /^This node is the leader but cannot reach a majority/,
  );
  expect(title({ wanted: 20 })).toBe('This node is behind the data on this page.');
  expect(title({ refused: 'Too many' })).toBe('Too many');
  expect(title({ replaced: true })).toBe('A different cluster is now at this address.');
  const resumed = selectBanner({ ...healthy, resumed: { from: 5, to: 9, atMs: 59_000 } });
  expect(resumed).toMatchObject({
    tone: 'good',
    detail: 'Resumed from revision 5; 4 changes since then.',
  });
});

test('resets the page for a different cluster at the same address, but not for a lagging node', () => {
  const model = new Model();
  const welcome = {
    kind: 'welcome',
    clusterName: 'c',
    cluster: 'one',
    node: 'n',
    address: 'a',
    version: 'v',
    revision: 50,
  } as const;
  const row = { name: 'a', revision: 40, bytes: 0, lease: 0 };
  const listing = { kind: 'listing', list: 'd/', revision: 50, rows: [row], more: 0 } as const;
  model.openList(directoryList('/'));
  model.applyMessage(welcome, 0);
  model.applyMessage(listing, 0);
  model.applyMessage({ ...welcome, revision: 30 }, 0);
  expect([model.latestRevision, model.wanted, model.getDirectory('/')?.lines.size]).toEqual([
    50, 50, 1,
  ]);
  model.applyMessage({ ...welcome, cluster: 'two', revision: 3 }, 0);
  expect([model.latestRevision, model.wanted, model.getDirectory('/')?.lines.size]).toEqual([
    0, 0, 0,
  ]);
});

test('reads each wire type of protobuf, and rejects malformed messages', () => {
  const read = (hex: string) => readFields(Uint8Array.from(Buffer.from(hex, 'hex')));
  expect(read('089601' + '10ffffffffffffffffff01' + '1a0161')).toEqual([
    [1, 150n],
    [2, -1n],
    [3, Uint8Array.of(0x61)],
  ]);
  expect(read('0d01020000' + '110100000000000001')).toEqual([
    [1, 0x201n],
    [2, 2n ** 56n + 1n],
  ]);
  for (const hex of [
    '08',
    '0880',
    '0a0261',
    '0d01',
    '0000',
    '0b',
    '0a818080801061',
    `08${'ff'.repeat(10)}01`,
  ])
    expect(() => read(hex), hex).toThrow();
});

test.each([
  ['plain', 'a\n'],
  ['empty', ''],
  ['marked', '\ufeffa\r\n'],
  ['coloured', '\x1b[1m'],
  ['zero', 'a\0'],
  ['invalid', Uint8Array.of(0xff)],
  ['a/__proto__/b', 'nested'],
])('the page and the command export the file %s alike', async (name, value) => {
  const body = Buffer.from(value);
  const printed = await Readable.from(printJson(Readable.from([{ name, body }]))).toArray();
  const file = { path: `/d/${name}`, bodyBase64: body.toString('base64') };
  expect(JSON.stringify(JSON.parse(formatExport('/d', [file])))).toBe(
    JSON.stringify(JSON.parse(printed.join(''))),
  );
});
