import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { checkTree } from '../../../sim/checkers/tree/invariants.ts';
import {
  ClusterError,
  clusterTime,
  decodeUtf8,
  must,
  noBytes,
  noLease,
  sameBytes,
  utf8,
} from '../../../src/base/index.ts';
import { path } from '../../../src/core/paths/index.ts';
import {
  authorsVersion,
  createSnapshotDecoder,
  encodeSnapshot,
  type File,
  fileAt,
  formatStateDigest,
  internAuthor,
  noAuthorship,
  type TreeState,
} from '../../../src/core/tree/index.ts';
import { PathMap } from '../../../src/core/tree/storage/path-map.ts';
import { plainEvent, plainFile } from '../../support/plain.ts';
import { scale } from '../../support/scale.ts';
import { Driver, idOf } from './driver.ts';

function encodeWhole(state: TreeState): Uint8Array {
  const chunks = [...encodeSnapshot(state)];
  const whole = new Uint8Array(chunks.reduce((sum, { length }) => sum + length, 0));
  let at = 0;
  for (const chunk of chunks) {
    whole.set(chunk, at);
    at += chunk.length;
  }
  return whole;
}

function load(...chunks: readonly Uint8Array[]): TreeState {
  const decoder = createSnapshotDecoder();
  for (const chunk of chunks) decoder.push(chunk);
  return decoder.finish();
}

/** Returns a state that populates every field of the format. */
function fullState(behaviourVersion = 1): TreeState {
  const driver = new Driver();
  driver.take({ kind: 'nothing' }, 7);
  driver.members({ voters: 'A' });
  driver.found({ '/ctl/name': 'local', '/ctl/cal/0': idOf('A') }, {}, behaviourVersion);
  driver.members({ voters: 'A', learners: 'BC', parked: 'C' });
  driver.members({ voters: 'AB', outgoing: 'A', learners: 'C', learnersNext: '', parked: 'C' });
  if (behaviourVersion >= authorsVersion) {
    const deploy = internAuthor('deploy', '10.0.0.7');
    driver.authorship = { by: deploy, wallSeconds: 1_798_034_707 };
    driver.command({ kind: 'grant', lengthMs: 5000, window: 0 });
    driver.set('/a/c', 'of deploy');
    driver.delete('/a/c');
    driver.set('/a/d', 'of deploy');
  }
  driver.set('/a/b', 'body');
  driver.set('/a/b', utf8('ü'));
  return driver.state;
}

const hexOf = (bytes: Uint8Array): string =>
  [...bytes].map((byte) => byte.toString(16).padStart(2, '0')).join('');

test("an account's file is the same object at each read of a loaded snapshot", () => {
  const driver = new Driver(fullState(authorsVersion));
  driver.set('/ctl/access/app', '{}');
  const loaded = load(encodeWhole(driver.state));
  const file = fileAt(loaded, path('/ctl/access/app'));
  expect(decodeUtf8(file.body)).toBe('{}');
  expect(fileAt(loaded, path('/ctl/access/app'))).toBe(file);
  expect(encodeWhole(loaded)).toEqual(encodeWhole(driver.state));
});

// Expected values are literals, so that no snapshot-update flag can change a format that is already
// on disk.
describe('the format', () => {
  test('matches format 1 byte for byte', () => {
    expect(hexOf(encodeWhole(fullState())).match(/.{1,96}/g)).toEqual([
      '014f01000001070107040110434343434343434343434343434343430100056c6f63616ce80764011041414141414141',
      '414141414141414141000210424242424242424242424242424242421043434343434343434343434343434343000110',
      '4343434343434343434343434343434303104141414141414141414141414141414103413a3110424242424242424242',
      '4242424242424203423a31104343434343434343434343434343434303433a3102104141414141414141414141414141',
      '414110424242424242424242424242424242420101104141414141414141414141414141414101104343434343434343',
      '43434343434343430001104343434343434343434343434343434303104141414141414141414141414141414103413a',
      '31104242424242424242424242424242424203423a31104343434343434343434343434343434303433a3101042f612f',
      '620000030a000000042f612f62030400c3bc1e0000000a2f63746c2f63616c2f30020200414141414141414141414141',
      '4141414112000000092f63746c2f6e616d650101006c6f63616c100000003d6c8bbb118ac4478bf864004c4bb030',
    ]);
  });

  test('includes authors and lease owners from behaviour version 3', () => {
    expect(hexOf(encodeWhole(fullState(3))).match(/.{1,96}/g)).toEqual([
      '017b010000030b0107070110434343434343434343434343434343430100056c6f63616ce807648001808040a08d0680',
      '08e80780b899298008808080040110414141414141414141414141414141410002104242424242424242424242424242',
      '424210434343434343434343434343434343430001104343434343434343434343434343434303104141414141414141',
      '414141414141414103413a31104242424242424242424242424242424203423a31104343434343434343434343434343',
      '434303433a31021041414141414141414141414141414141104242424242424242424242424242424201011041414141',
      '414141414141414141414141011043434343434343434343434343434343000110434343434343434343434343434343',
      '4303104141414141414141414141414141414103413a31104242424242424242424242424242424203423a3110434343',
      '4343434343434343434343434303433a3101042f612f6202066465706c6f790831302e302e302e3793aaafd906000104',
      '0500000001626f64790b000000068827066465706c6f790020000000042f612f6206070002066465706c6f790831302e',
      '302e302e3793aaafd906c3bc17000000042f612f640505000193aaafd9066f66206465706c6f791f0000000a2f63746c',
      '2f63616c2f30020200004141414141414141414141414141414113000000092f63746c2f6e616d65010100006c6f6361',
      '6c1000000014b3c1477453431ac018e0e5b7e907a7',
    ]);
  });

  test('matches format 1 for an empty tree', () => {
    expect(hexOf(encodeWhole(new Driver().state)).match(/.{1,96}/g)).toEqual([
      '011c00000000000000000000808040802000000000000000000000000000000000100000005cbe4d7d9dca05d337855f',
      'ede70a5cd9',
    ]);
  });

  test('does not depend on the insertion order of member addresses', () => {
    const { state } = new Driver();
    const addresses = [
      [idOf('B'), 'b:1'],
      [idOf('A'), 'a:1'],
    ] as const;
    const [one, other] = [addresses, addresses.toReversed()].map((pairs) => ({
      ...state,
      membership: { ...state.membership, addresses: new Map(pairs) },
    }));
    expect(encodeWhole(must(one, 'a state'))).toEqual(encodeWhole(must(other, 'a state')));
  });
});

describe('loading', () => {
  const everything = (state: TreeState) => ({
    ...state,
    files: [...state.files.entries()].map(([at, file]) => [at, plainFile(file)]),
    directories: [...state.directories.entries()],
    lastEvent: state.lastEvent && plainEvent(state.lastEvent),
  });

  test.each([1, 2, 3])(
    'restores every field under behaviour version %d, and later changes give the same digest',
    (version) => {
      const state = fullState(version);
      const loaded = load(encodeWhole(state));
      checkTree(loaded);
      const lastEvent = must(state.lastEvent, 'the state must have a last event');
      expect(decodeUtf8(lastEvent.previous ?? noBytes)).toBe('body');
      // A behaviour version 1 snapshot does not store the last event's previous value.
      const known = version === 1 ? { ...plainEvent(lastEvent), previous: null } : lastEvent;
      expect(everything(loaded)).toEqual(everything({ ...state, lastEvent: known }));
      expect(formatStateDigest(loaded)).toBe(formatStateDigest(state));
      const [there, here] = [new Driver(state), new Driver(loaded)];
      for (const driver of [there, here]) {
        driver.members({ voters: 'AB', learners: 'C' });
        driver.set('/a/b/c');
        driver.set('/a/b', 'x');
        driver.delete('/ctl/name');
      }
      expect(formatStateDigest(here.state)).toBe(formatStateDigest(there.state));
    },
  );

  const command = fc.record({
    at: fc.constantFrom('/a', '/a/b', '/a-b', '/c/d/e', '/c/d', '/ctl/err/x', '/ctl/cal/1'),
    body: fc.uint8Array({ maxLength: 300 }),
    verb: fc.constantFrom('set', 'set', 'delete', 'nop'),
    name: fc.constantFrom(null, '', 'deploy', 'web'),
  });

  test('restores the same digest for any history and any chunk boundaries', async () => {
    await fc.assert(
      fc.property(
        fc.array(command, { maxLength: 40 }),
        fc.array(fc.nat({ max: 2000 }), { maxLength: 20 }),
        (commands, cuts) => {
          const driver = new Driver();
          driver.found({}, {}, 3);
          for (const { at, body, verb, name } of commands) {
            const by = name === null ? null : { name, address: '::1' };
            driver.authorship = { by, wallSeconds: by === null ? 0 : body.length };
            if (verb === 'set') driver.set(at, body);
            else if (verb === 'delete') driver.delete(at);
            else driver.command({ kind: 'nop' });
          }
          const whole = encodeWhole(driver.state);
          const offsets = [...new Set([0, ...cuts.filter((cut) => cut < whole.length)])];
          offsets.sort((a, b) => a - b);
          const loaded = load(...offsets.map((from, i) => whole.subarray(from, offsets[i + 1])));
          checkTree(loaded);
          expect(everything(loaded)).toEqual(everything(driver.state));
          expect(formatStateDigest(loaded)).toBe(formatStateDigest(driver.state));
          expect(encodeWhole(loaded)).toEqual(whole);
        },
      ),
      { numRuns: scale(150) },
    );
  });

  test('handles non-ASCII strings', () => {
    const state = { ...fullState(), name: 'a'.repeat(20).concat('ä𝄞b') };
    expect(load(encodeWhole(state)).name).toBe(state.name);
  });

  test('accepts one byte at a time', () => {
    const whole = encodeWhole(fullState());
    const loaded = load(...[...whole].map((byte) => new Uint8Array([byte])));
    expect(formatStateDigest(loaded)).toBe(formatStateDigest(fullState()));
  });

  test('handles bodies that span chunks, and emits no chunk above 64 KiB', () => {
    const driver = new Driver(undefined, false);
    const body = new Uint8Array(1024 * 1024).map((_, i) => i * 7);
    driver.set('/large', body);
    for (let i = 0; i < 2000; i++) driver.set(`/n/${i}`, body.subarray(0, 100));
    const chunks = [...encodeSnapshot(driver.state)];
    expect(Math.max(...chunks.map(({ length }) => length))).toBe(64 * 1024);
    const loaded = load(...chunks);
    // Not `toEqual`, which takes seconds for a body of this size.
    expect(sameBytes(fileAt(loaded, path('/large'))?.body ?? noBytes, body)).toBe(true);
    expect(formatStateDigest(loaded)).toBe(formatStateDigest(driver.state));
  });

  test('does not retain the pushed chunks', () => {
    const whole = encodeWhole(fullState());
    const loaded = load(whole);
    whole.fill(0);
    expect(formatStateDigest(loaded)).toBe(formatStateDigest(fullState()));
    checkTree(loaded);
  });
});

describe.each([1, 2, 3])('a corrupt snapshot of behaviour version %d', (version) => {
  const whole = encodeWhole(fullState(version));
  const loadError = (bytes: Uint8Array): ClusterError | null => {
    try {
      load(bytes);
      return null;
    } catch (error) {
      if (error instanceof ClusterError) return error;
      throw error;
    }
  };

  test('is detected after a bit flip in any byte @slow', () => {
    for (let at = 0; at < whole.length; at++) {
      for (const bit of [1, 16, 128]) {
        const damaged = whole.slice();
        damaged[at] = (damaged[at] ?? 0) ^ bit;
        expect(loadError(damaged)?.code, `byte ${at}, bit ${bit}`).toBe('ERR_DISK_CORRUPT');
      }
    }
  });

  test('is detected when truncated at any byte', () => {
    for (let length = 0; length < whole.length; length++) {
      expect(loadError(whole.subarray(0, length))?.message).toContain('unexpected end of data');
    }
  });

  const table: readonly [name: string, at: number, byte: number, message: RegExp][] = [
    ['an unknown format', 0, 4, /unknown format 4 at byte 0/],
    ['an invalid record length', 4, 0xff, /record too long at byte 1/],
    ['a digest mismatch', whole.length - 1, 0, /digest mismatch/],
  ];
  for (const [name, at, byte, message] of table) {
    test(`reports ${name}`, () => {
      const damaged = whole.slice();
      damaged[at] = damaged[at] === byte ? byte + 1 : byte;
      expect(loadError(damaged)?.message).toMatch(message);
    });
  }

  const file = {
    body: utf8('x'),
    created: 1 as never,
    changed: 1 as never,
    lease: noLease,
    ...noAuthorship,
  };
  for (const paths of [['/a', '/a/b'], ['/a', '/a/b/c', '/b'], ['/a/b', '/a/b/c/d'], ['/']]) {
    test(`reports an impossible set of files: ${paths.join(' ')}`, () => {
      let files = PathMap.empty<File>();
      for (const one of paths) files = files.with(path(one), file);
      const impossible = { ...fullState(), files };
      expect(loadError(encodeWhole(impossible))?.message).toMatch(/file below another file/);
    });
  }

  test('reports paths out of order', () => {
    const files = PathMap.empty<File>().with(path('/a'), file).with(path('/b'), file);
    const bytes = encodeWhole({ ...fullState(), files });
    const at = bytes.findIndex((_, i) => decodeUtf8(bytes.subarray(i, i + 3)) === '\x02/a');
    bytes[at + 2] = 'b'.charCodeAt(0);
    expect(loadError(bytes)?.message).toMatch(/paths out of order/);
  });

  test('reports trailing data', () => {
    expect(loadError(new Uint8Array([...whole, 0, 0, 0, 0]))?.message).toMatch(
      /data after the digest/,
    );
    expect(loadError(new Uint8Array([...whole, 0]))?.message).toMatch(
      /unexpected end|after the digest/,
    );
  });
});

test('the digest covers every field of the state', () => {
  const base = fullState();
  const file = must(fileAt(base, path('/a/b')), 'a file');
  const other: TreeState[] = [
    { ...base, appliedIndex: 99 as never },
    { ...base, appliedTerm: 99 as never },
    { ...base, clusterTime: clusterTime(99) },
    { ...base, revision: 99 as never },
    { ...base, name: 'other' },
    { ...base, lineage: null },
    { ...base, behaviourVersion: 2 },
    { ...base, limits: { ...base.limits, valueBytesMax: 99 } },
    { ...base, membership: base.membershipInForce },
    { ...base, membershipInForce: base.membership },
    { ...base, lastEvent: null },
    new Driver(base, false).set('/a/b', 'u').state,
  ];
  const digests = [base, ...other].map(formatStateDigest);
  expect(new Set(digests).size).toBe(digests.length);
  expect(file.body.length).toBe(2);
});
