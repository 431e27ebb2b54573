// Pins every on-disk format byte for byte. Existing directories must stay readable, so any change
// needs a new version.
import { describe, expect, test } from 'vitest';
import { clusterId, logIndex, noBytes, utf8 } from '../../../src/base/index.ts';
import {
  decodeNextMarker,
  encodeNextMarker,
} from '../../../src/server/wal/format/segment-header.ts';
import { type Wal, walDefaults } from '../../../src/server/wal/index.ts';
import { type MemoryDisk, memoryDisk } from '../../support/memory-disk.ts';
import {
  at,
  entry,
  identity,
  makeHardState,
  me,
  metaAt,
  open,
  other,
  persist,
  small,
  writeSnapshot,
} from './support.ts';

const lineage = { clusterId: clusterId('CLUSTERAAAAAAAAA'), epoch: 1, epochId: '' };

const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex');
/** Formats the bytes up to the last non-zero one as hex, 32 bytes per line. */
function toHexLines(bytes: Uint8Array): string {
  const end = bytes.findLastIndex((byte) => byte !== 0) + 1;
  return hex(bytes.subarray(0, Math.ceil(end / 8) * 8)).replace(/(.{64})(?=.)/g, '$1\n');
}

async function writeSampleLog(): Promise<{ disk: MemoryDisk; wal: Wal }> {
  const disk = memoryDisk();
  const wal = await open(disk, small);
  await wal.initialiseDirectory(identity);
  await wal.updateIdentity({ lineage });
  await wal.recover();
  await wal.log.save(
    persist({ hardState: makeHardState(1, me), entries: [entry(1, 1, 'a'), entry(2, 1, 'b')] }),
  );
  await wal.log.save(
    persist({
      hardState: makeHardState(3, other),
      truncateFrom: logIndex(2),
      entries: [entry(2, 3, 'c')],
    }),
  );
  await writeSnapshot(wal.snapshots, metaAt(7, 4), utf8('the state'));
  await wal.log.save(
    persist({ snapshot: metaAt(7, 4), hardState: makeHardState(4), before: at(7, 4) }),
  );
  return { disk, wal };
}

describe('version 1 on disk', () => {
  test('the identity', async () => {
    const { disk } = await writeSampleLog();
    expect(toHexLines(disk.peek('node'))).toMatchInlineSnapshot(`
      "647a722d6e6f6465010000003500000009976ece0000000010004e4f44454141
      41414141414141414141040074657374011000434c5553544552414141414141
      4141410100000000"
    `);
  });

  test('behaviour version 3 writes an identity file in a format that 0.1.0 rejects', async () => {
    const { disk, wal } = await writeSampleLog();
    await wal.updateIdentity({ behaviourVersion: 3 });
    expect(toHexLines(disk.peek('node'))).toMatchInlineSnapshot(`
      "647a722d6e6f646502000000390000003f9e841f0000000010004e4f44454141
      41414141414141414141040074657374011000434c5553544552414141414141
      41414101000000000000000000030000"
    `);
    await wal.stop();
    expect((await open(disk)).identity).toEqual({ ...identity, lineage, behaviourVersion: 3 });
  });

  test('the identity in behaviour version 4, which 0.2.0 rejects', async () => {
    const { disk, wal } = await writeSampleLog();
    await wal.updateIdentity({ behaviourVersion: 4 });
    expect(toHexLines(disk.peek('node'))).toMatchInlineSnapshot(`
      "647a722d6e6f646504000000390000005044cc360000000010004e4f44454141
      41414141414141414141040074657374011000434c5553544552414141414141
      41414101000000000000000000040000"
    `);
    await wal.stop();
    expect((await open(disk)).identity).toEqual({ ...identity, lineage, behaviourVersion: 4 });
  });

  test('the identity in behaviour version 5, which 0.3.0 rejects', async () => {
    const { disk, wal } = await writeSampleLog();
    await wal.updateIdentity({ behaviourVersion: 5 });
    expect(toHexLines(disk.peek('node'))).toMatchInlineSnapshot(`
      "647a722d6e6f64650500000039000000d3719a0e0000000010004e4f44454141
      41414141414141414141040074657374011000434c5553544552414141414141
      41414101000000000000000000050000"
    `);
    await wal.stop();
    expect((await open(disk)).identity).toEqual({ ...identity, lineage, behaviourVersion: 5 });
  });

  test('the identity in behaviour version 6, which 0.4.0 rejects', async () => {
    const { disk, wal } = await writeSampleLog();
    await wal.updateIdentity({ behaviourVersion: 6 });
    expect(toHexLines(disk.peek('node'))).toMatchInlineSnapshot(`
      "647a722d6e6f64650600000039000000562f60460000000010004e4f44454141
      41414141414141414141040074657374011000434c5553544552414141414141
      41414101000000000000000000060000"
    `);
    await wal.stop();
    expect((await open(disk)).identity).toEqual({ ...identity, lineage, behaviourVersion: 6 });
  });

  test('the identity in behaviour version 7, which 0.5.0 rejects', async () => {
    const { disk, wal } = await writeSampleLog();
    await wal.updateIdentity({ behaviourVersion: 7 });
    expect(toHexLines(disk.peek('node'))).toMatchInlineSnapshot(`
      "647a722d6e6f64650700000039000000d51a367e0000000010004e4f44454141
      41414141414141414141040074657374011000434c5553544552414141414141
      41414101000000000000000000070000"
    `);
    await wal.stop();
    expect((await open(disk)).identity).toEqual({ ...identity, lineage, behaviourVersion: 7 });
  });

  test('the identity from behaviour version 9 on, which 0.10.0 rejects', async () => {
    const { disk, wal } = await writeSampleLog();
    await wal.updateIdentity({ behaviourVersion: 9 });
    expect(toHexLines(disk.peek('node'))).toMatchInlineSnapshot(`
      "647a722d6e6f64650900000039000000860d02f60000000010004e4f44454141
      41414141414141414141040074657374011000434c5553544552414141414141
      41414101000000000000000000090000"
    `);
    await wal.stop();
    expect((await open(disk)).identity).toEqual({ ...identity, lineage, behaviourVersion: 9 });
  });

  test('the identity from behaviour version 8 on, which 0.6.0 rejects', async () => {
    const { disk, wal } = await writeSampleLog();
    await wal.updateIdentity({ behaviourVersion: 8 });
    expect(toHexLines(disk.peek('node'))).toMatchInlineSnapshot(`
      "647a722d6e6f64650800000039000000053854ce0000000010004e4f44454141
      41414141414141414141040074657374011000434c5553544552414141414141
      41414101000000000000000000080000"
    `);
    await wal.stop();
    expect((await open(disk)).identity).toEqual({ ...identity, lineage, behaviourVersion: 8 });
  });

  test('the identity during a restore', async () => {
    const { disk, wal } = await writeSampleLog();
    // Once the `buffer` of an empty array has been accessed, Node's crc32 handles the array
    // differently.
    expect(noBytes.buffer.byteLength).toBe(0);
    await wal.updateIdentity({ restoreCommand: '' });
    expect(toHexLines(disk.peek('node'))).toMatchInlineSnapshot(
      `"647a722d6e6f6465030000000000000066cbf3dd00000000"`,
    );
    await wal.stop();
    await expect(open(disk)).rejects.toThrow('a restore into it was interrupted');
  });

  test('two copies of the term, vote and boot number', async () => {
    const { disk } = await writeSampleLog();
    const bytes = disk.peek('state');
    expect(bytes).toHaveLength(8192);
    expect(toHexLines(bytes.subarray(0, 4096))).toMatchInlineSnapshot(`
      "647a722d766f7773010000002d0000008dc22a8f000000000500000000000000
      10004e4f44454141414141414141414141410400000000000000000001000000"
    `);
    expect(hex(bytes.subarray(4096))).toBe(hex(bytes.subarray(0, 4096)));
  });

  test('a slot of the ring with a committed position', async () => {
    const { disk, wal } = await writeSampleLog();
    await wal.log.save(persist({ entries: [entry(8, 4, 'd')], commitIndex: logIndex(8) }));
    const slot = disk.peek('log/00000001.seg').subarray(4096 + 4 * 512, 4096 + 5 * 512);
    expect(toHexLines(slot)).toMatchInlineSnapshot(`
      "0400000000000000080000000000000004000000000000003032000000000000
      73bb88b49e3a742a0700000000000000040000000000000051551ade00000000"
    `);
  });

  test('a segment with two copies of the header, the ring of recent syncs, and records', async () => {
    const { disk } = await writeSampleLog();
    const bytes = disk.peek('log/00000001.seg');
    expect(bytes).toHaveLength(small.firstSegmentBytes);
    expect(toHexLines(bytes.subarray(0, 2048))).toMatchInlineSnapshot(`
      "647a722d776c6f670100000047000000f334045e0000000010004e4f44454141
      41414141414141414141000100000000"
    `);
    expect(hex(bytes.subarray(2048, 4096))).toBe(hex(bytes.subarray(0, 2048)));
    const slots = [0, 1, 2, 3, 4].map((slot) =>
      toHexLines(bytes.subarray(4096 + slot * 512, 4096 + (slot + 1) * 512)),
    );
    expect(slots.join('\n\n')).toMatchInlineSnapshot(`
      "

      010000000000000002000000000000000100000000000000c830000000000000
      51bf5bde8984b7b2

      0200000000000000020000000000000003000000000000006831000000000000
      a5868eb96d78c6a8

      030000000000000007000000000000000400000000000000b831000000000000
      b6c3fb8a116d495e

      "
    `);
    expect(toHexLines(bytes.subarray(12_288))).toMatchInlineSnapshot(`
      "2f64299700000000210000000100000001000000000000000100000000000000
      0100000000000000010100000100000001000000000000000100000000000000
      010000000000000061000000000000007936b1a12f6429972100000001000000
      0100000000000000020000000000000001000000000000000101000001000000
      0200000000000000010000000000000002000000000000006200000000000000
      51bf5bde7936b1a1000000000400000001000000000000000200000000000000
      0100000000000000ae9b693a51bf5bde00000000020000000100000000000000
      02000000000000000200000000000000b769040cae9b693a2100000001000000
      0300000000000000020000000000000002000000000000000101000001000000
      0200000000000000030000000000000002000000000000006300000000000000
      a5868eb9b769040c000000000400000003000000000000000200000000000000
      0200000000000000591cc3eea5868eb900000000030000000400000000000000
      07000000000000000300000000000000b6c3fb8a591cc3ee0000000004000000
      040000000000000007000000000000000300000000000000"
    `);
  });

  test('the next-segment marker, including the lowest index to which the log was truncated', () => {
    const index = logIndex(258);
    expect(
      toHexLines(encodeNextMarker({ segmentNumber: 7, lowestEndIndex: index })),
    ).toMatchInlineSnapshot(`
      "647a722d6e65787401000000100000008eaded30000000000700000000000000
      0201000000000000"
    `);
    const early = encodeNextMarker({ segmentNumber: 7, lowestEndIndex: null });
    expect(toHexLines(early)).toMatchInlineSnapshot(
      `"647a722d6e6578740100000008000000a75b0e0b000000000700000000000000"`,
    );
    const block = new Uint8Array(4096);
    block.set(early, 3584);
    expect(decodeNextMarker(block)).toEqual({ segmentNumber: 7, lowestEndIndex: null });
  });

  test('a snapshot', async () => {
    const { disk } = await writeSampleLog();
    expect(
      toHexLines(disk.peek('snapshots/0000000000000007-0000000000000004.snap')),
    ).toMatchInlineSnapshot(`
      "647a722d736e6170010000006d0000008589568b0000000010004e4f44454141
      4141414141414141414100000400530000000107000000000000000400000000
      000000070000000000000001000000000000000100000000000000010001004e
      4f44454141414141414141414141410e003132372e302e302e313a3830343601
      00000000007468652073746174658c9d1fa7647a722d73454e44010000000d00
      0000c35e2a46000000000900000000000000008589568b"
    `);
  });

  test('the rejoin note', async () => {
    const { disk, wal } = await writeSampleLog();
    const addresses = ['127.0.0.1:8046', '127.0.0.1:8047'];
    await wal.writeRejoinNote({ lineage, clusterName: 'test', addresses, nodeId: other });
    expect(toHexLines(disk.peek('rejoin'))).toMatchInlineSnapshot(`
      "647a722d72656a6e010000005600000053e0b2e000000000011000434c555354
      45524141414141414141410100000000000000000004007465737410004e4f44
      45424242424242424242424242020e003132372e302e302e313a383034360e00
      3132372e302e302e313a38303437"
    `);
  });

  test('file names', async () => {
    const { disk } = await writeSampleLog();
    expect(disk.paths().filter((path) => !path.includes('prepared'))).toEqual([
      'log/00000001.seg',
      'node',
      'snapshots/0000000000000007-0000000000000004.snap',
      'state',
    ]);
    expect(walDefaults.segmentBytes).toBe(64 * 1024 * 1024);
  });
});
