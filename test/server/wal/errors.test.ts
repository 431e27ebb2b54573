// Corruption errors must give the file, the offset, the expected and found contents, and advice.
import { crc32 } from 'node:zlib';
import { expect, test } from 'vitest';
import { clusterId, must, utf8 } from '../../../src/base/index.ts';
import { newestVersion } from '../../../src/core/tree/index.ts';
import { encodeEnvelope } from '../../../src/protocol/index.ts';
import { checkDataDir, isUnrecoverableError, openWal } from '../../../src/server/wal/index.ts';
import { envelopeOf } from '../../support/envelope.ts';
import type { MemoryDisk } from '../../support/memory-disk.ts';
import {
  createMemoryWal,
  entry,
  makeHardState,
  makeUnreadable,
  metaAt,
  open,
  other,
  persist,
  recordingLogger,
  small,
  writeSnapshot,
} from './support.ts';

const lineage = { clusterId: clusterId('CLUSTERAAAAAAAAA'), epoch: 1, epochId: '' };
const snapshot = 'snapshots/0000000000000003-0000000000000001.snap';

type Case = {
  readonly name: string;
  readonly damage: (disk: MemoryDisk) => Promise<void> | void;
  readonly says: RegExp;
  /** True if the node can only rejoin under a new id. */
  readonly lost: boolean;
};

/** Rewrites envelopes with a later format version and a matching checksum. */
async function writeLaterVersion(
  disk: MemoryDisk,
  path: string,
  offsets: readonly number[],
): Promise<void> {
  const file = must(await disk.open(path, 'write'), 'the file exists');
  for (const at of offsets) {
    const head = await file.read(at, 16);
    const view = new DataView(head.buffer, head.byteOffset, 16);
    view.setUint32(8, 2, true);
    const body = await file.read(at + 24, view.getUint32(12, true));
    const sum = new Uint8Array(4);
    new DataView(sum.buffer).setUint32(0, crc32(body, crc32(head)), true);
    await file.write(at, [head, sum]);
  }
  await file.sync();
  await file.close();
}

const asNew =
  /must not restart under its id: move the data directory aside and attach this node as a new one$/;
const runLater = /; run the release that wrote it, or a later one$/;

const cases: readonly Case[] = [
  {
    name: 'identity',
    damage: (disk) => disk.rot('node', 30),
    says: /"node" at byte 0: expected the identity of this node, found checksum/,
    lost: false,
  },
  {
    name: 'identity missing',
    damage: (disk) => disk.remove('node'),
    says: /"node" at byte 0: expected the identity of the node that wrote this log, found no file/,
    lost: false,
  },
  {
    name: 'state',
    damage: (disk) => {
      disk.rot('state', 40);
      disk.rot('state', 4136);
    },
    says: /"state" at byte 0: expected the term and vote of this node, found checksum .* and in the second slot checksum/,
    lost: true,
  },
  {
    name: 'state missing',
    damage: (disk) => disk.remove('state'),
    says: /"state" at byte 0: expected the term and vote of this node, found no file/,
    lost: true,
  },
  {
    name: 'state of a later release',
    damage: (disk) => writeLaterVersion(disk, 'state', [0, 4096]),
    says: /"state" at byte 0: .* found format version 2, which this release does not know/,
    lost: false,
  },
  {
    name: 'every segment missing',
    damage: async (disk) => {
      for (const path of disk.paths()) if (path.endsWith('.seg')) await disk.remove(path);
    },
    says: /"log" at byte 0: expected a segment, found none/,
    lost: true,
  },
  {
    name: 'the header of the last segment',
    damage: (disk) => {
      disk.rot('log/00000004.seg', 30);
      disk.rot('log/00000004.seg', 2048 + 30);
    },
    says: /"log\/00000004.seg" at byte 0: expected the header of segment 4, found checksum/,
    lost: true,
  },
  {
    name: 'a header of a later release',
    damage: (disk) => writeLaterVersion(disk, 'log/00000003.seg', [0, 2048]),
    says: /"log\/00000003.seg" at byte 0: expected the header of segment 3, found format version 2/,
    lost: false,
  },
  {
    name: 'the last segment missing',
    damage: (disk) => disk.remove('log/00000004.seg'),
    says: /"log\/00000004.seg" at byte 0: expected the segment that follows log\/00000003.seg, found no file/,
    lost: true,
  },
  {
    name: 'the header of the only snapshot',
    damage: (disk) => disk.rot(snapshot, 30),
    says: /"snapshots\S+snap" at byte 0: expected the header of a snapshot, found checksum/,
    lost: true,
  },
  {
    name: 'a chunk of the only snapshot',
    damage: (disk) => disk.rot(snapshot, 300_000),
    says: /"snapshots\S+snap" at byte 2\d+: expected chunk 1 of the snapshot at index 3, found a wrong checksum/,
    lost: true,
  },
  {
    name: 'the trailer of the only snapshot',
    damage: async (disk) => {
      const file = must(await disk.open(snapshot, 'write'), 'the file exists');
      await file.truncate(300_000);
      await file.sync();
      await file.close();
    },
    says: /"snapshots\S+snap" at byte 299963: expected the end of a snapshot, found/,
    lost: true,
  },
  {
    name: 'a read error in the only snapshot',
    damage: (disk) => makeUnreadable(disk, snapshot),
    says: /"snapshots\S+snap" at byte 0: .* unreadable range \(EIO\); restart the node if the read error was temporary; otherwise some data/,
    lost: true,
  },
  {
    name: 'a snapshot of a later release',
    damage: (disk) => writeLaterVersion(disk, snapshot, [0]),
    says: /"snapshots\S+snap" at byte 0: expected the header of a snapshot, found format version 2/,
    lost: false,
  },
  {
    name: 'the rejoin note',
    damage: (disk) => disk.rot('rejoin', 30),
    says: /"rejoin" at byte 0: expected the rejoin note of a removed node, found checksum .*; move the whole data directory aside and attach a new node$/,
    lost: false,
  },
];

test('a log that starts a later behaviour version is unusable, although its identity file is older', async () => {
  const { disk, wal } = await createMemoryWal();
  const raise = { kind: 'raiseVersion', behaviourVersion: newestVersion + 1 };
  const entries = [{ ...entry(1, 1, ''), bytes: encodeEnvelope(envelopeOf(raise, 1)) }];
  await wal.log.save(persist({ hardState: makeHardState(1), entries }));
  // The check does not retain entries that are known to be committed.
  for (const index of [2, 3, 4])
    await wal.log.save(persist({ entries: [entry(index, 1, '')], commitIndex: index - 1 }));
  await wal.stop();
  const found = `entry 1 starts behaviour version ${newestVersion + 1}`;
  expect(await checkDataDir(disk)).toMatchObject({
    verdict: 'unusable',
    problems: [
      { found: expect.stringContaining(found), means: expect.stringMatching(/^run the release/) },
    ],
  });
  const reopened = await openWal({ disk, logger: recordingLogger(), options: small });
  const error = await reopened.recover().catch((thrown) => thrown);
  await reopened.stop();
  expect(error.message).toContain(found);
  expect(isUnrecoverableError(error)).toBe(false);
});

test.each(cases)(
  '$name: reports the location, the cause and advice',
  async ({ damage, says, lost }) => {
    const { disk, wal } = await createMemoryWal();
    const entries = [1, 2, 3, 4].map((i) => entry(i, 1, 'x'.repeat(3000)));
    await wal.log.save(persist({ hardState: makeHardState(1), entries }));
    await writeSnapshot(wal.snapshots, metaAt(3, 1), utf8('s'.repeat(600_000)));
    await wal.log.compact(metaAt(2, 1).index);
    await wal.writeRejoinNote({ lineage, clusterName: 'test', addresses: ['a:1'], nodeId: other });
    await wal.stop();
    await damage(disk);
    const start = async (): Promise<void> => {
      const reopened = await openWal({ disk, logger: recordingLogger(), options: small });
      try {
        await reopened.readRejoinNote();
        if (reopened.identity === null) {
          await reopened.initialiseDirectory({ nodeId: other, lineage: null, clusterName: 'test' });
        }
        await reopened.recover();
      } finally {
        await reopened.stop();
      }
    };
    const error = await start().then(
      () => null,
      (thrown: unknown) => thrown,
    );
    expect(error).toMatchObject({ code: 'ERR_DISK_CORRUPT' });
    const { message } = error as Error;
    expect(message).toMatch(/^Cannot read "[^"]+" at byte \d+: expected .+, found .+; .+/);
    expect(message).toMatch(says);
    expect(isUnrecoverableError(error)).toBe(lost);
    if (lost) expect(message).toMatch(asNew);
    if (message.includes('format version')) expect(message).toMatch(runLater);
    // Nothing was modified, so the next start reports the same error.
    await expect(start()).rejects.toThrow(message);
  },
);

test('names the process that holds the lock on a directory in use', async () => {
  const { disk, wal } = await createMemoryWal();
  await expect(open(disk)).rejects.toMatchObject({
    code: 'ERR_LOCKED',
    message: expect.stringMatching(/process \d+ holds it/),
  });
  await wal.stop();
});
