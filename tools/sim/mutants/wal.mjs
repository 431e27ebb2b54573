// Durability bugs in the write-ahead log and snapshot files.
export const wal = [
  {
    id: 'no-sync',
    bug: 'entries are acknowledged without a sync',
    source: 'Jepsen NATS 2.12.1',
    file: 'src/server/wal/log.ts',
    test: 'test/server/wal/scenarios.test.ts',
    edits: [['[ringEntry]);\n    await this.#activeFile.sync();', '[ringEntry]);']],
  },
  {
    id: 'no-ring',
    bug: 'recovery cannot distinguish a torn record from a corrupt one',
    source: 'etcd#11488; Alagappan et al., FAST 2018',
    file: 'src/server/wal/log.ts',
    test: 'test/server/wal/scenarios.test.ts',
    edits: [['if (!this.#isSoleVoter) await this.#activeFile.write(slot, [ringEntry]);', '']],
  },
  {
    id: 'truncate-rotten',
    bug: 'a corrupt tail is truncated as if it were torn',
    source: 'etcd#6515, #11488',
    file: 'src/server/wal/recovery/examine.ts',
    test: 'test/server/wal/scenarios.test.ts',
    edits: [
      [
        'const evidence = findMostUpToDate([\n    state.suspect,\n    scannedLog.suspect,\n    findSnapshotConflict(snapshot, scannedLog),\n  ]);',
        'const evidence = state.suspect;',
      ],
    ],
  },
  {
    id: 'overruled-end-believed',
    bug: 'recovery ranks a log end that a later leader overwrote above its replacement, and reports it as lost',
    source: 'Raft 5.3',
    file: 'src/server/wal/recovery/recovery.ts',
    test: 'test/server/wal/scenarios.test.ts',
    edits: [
      ['suspect: { index: nextIndex(lastPosition.index), term: lastPosition.term }', 'suspect'],
    ],
  },
  {
    id: 'one-slot-of-hard-state',
    bug: 'the term and vote are stored in one slot instead of two',
    file: 'src/server/wal/hard-state.ts',
    test: 'test/server/wal/scenarios.test.ts',
    edits: [
      [
        'for (const slot of [1 - this.#latestSlotIndex, this.#latestSlotIndex]) {',
        'for (const slot of [1 - this.#latestSlotIndex]) {',
      ],
    ],
  },
  {
    id: 'hard-state-without-sync',
    bug: 'the term and vote are acknowledged without a sync',
    source: 'Raft figure 2',
    file: 'src/server/wal/hard-state.ts',
    test: 'test/server/wal/scenarios.test.ts',
    edits: [
      [
        'await this.#file.write(slot * slotBytes, [bytes]);\n      await this.#file.sync();',
        'await this.#file.write(slot * slotBytes, [bytes]);',
      ],
    ],
  },
  {
    id: 'segment-name-not-synced',
    bug: 'the directory is not synced after a segment is created',
    file: 'src/server/wal/segments.ts',
    test: 'test/server/wal/scenarios.test.ts',
    edits: [
      [
        'await disk.rename(preparedSegmentPath, path);\n  await disk.syncDirectory(dataDirNames.log);',
        'await disk.rename(preparedSegmentPath, path);',
      ],
    ],
  },
  {
    id: 'snapshot-not-synced',
    bug: 'a snapshot is renamed before its contents are synced',
    source: 'ZOOKEEPER-2325',
    file: 'src/server/wal/snapshots.ts',
    test: 'test/server/wal/scenarios.test.ts',
    edits: [
      [
        'await this.#appendToFile(trailer);\n    await this.#file.sync();',
        'await this.#appendToFile(trailer);',
      ],
    ],
  },
  {
    id: 'compact-too-far',
    bug: 'the log is compacted before the covering snapshot is durable',
    source: 'etcd#17780, #4220',
    file: 'src/server/wal/log.ts',
    test: 'test/server/wal/scenarios.test.ts',
    edits: [
      [
        'const upTo = logIndex(Math.min(through, covered));',
        'const upTo = logIndex(through + 0 * covered);',
      ],
    ],
    also: [
      {
        file: 'src/server/node/snapshots/writer.ts',
        test: 'test/server/node/snapshots/snapshot-writer.test.ts',
        edits: [
          [
            'const stats = await this.#writeWithRetry(snapshot, meta);',
            'await log.compact(meta.index);\n        const stats = await this.#writeWithRetry(snapshot, meta);',
          ],
        ],
      },
    ],
  },
  {
    id: 'sync-retried',
    bug: 'a failed sync is retried and its success is trusted',
    source: 'fsyncgate; Rebello et al., ATC 2020',
    file: 'src/server/wal/log.ts',
    test: 'test/server/wal/fail-stop.test.ts',
    edits: [
      [
        '[ringEntry]);\n    await this.#activeFile.sync();',
        '[ringEntry]);\n    await this.#activeFile.sync().catch(() => this.#activeFile.sync());',
      ],
    ],
  },
  {
    id: 'boot-not-raised',
    bug: 'a restart does not increment the boot number',
    file: 'src/server/wal/wal.ts',
    test: 'test/server/wal/scenarios.test.ts',
    edits: [
      [
        'const boot = bootNumber(hardState.state.boot + 1);',
        'const boot = bootNumber(Math.max(1, hardState.state.boot));',
      ],
    ],
  },
  {
    id: 'checksum-ignored',
    bug: 'record checksums are not verified',
    source: 'etcd#14098; Jepsen NATS',
    file: 'src/server/wal/recovery/segment-scanner.ts',
    test: 'test/server/wal/scenarios.test.ts',
    edits: [
      [
        'if (crc32(this.#window.subarray(i + 4, bodyEnd), this.#checksumSeed) !== checksum) return null;',
        '',
      ],
    ],
  },
  {
    id: 'identity-first',
    bug: 'the identity file is written before the data directory is complete',
    source: 'etcd#12578, #16596',
    file: 'src/server/wal/wal.ts',
    test: 'test/server/wal/scenarios.test.ts',
    edits: [['await this.#clearInterruptedFirstStart();', 'await this.#writeIdentity(identity);']],
  },
  {
    id: 'snapshot-ahead-of-term',
    bug: 'a node starts from a snapshot whose term is above the persisted term',
    source: 'ZOOKEEPER-2354',
    file: 'src/server/wal/wal.ts',
    test: 'test/server/wal/scenarios.test.ts',
    edits: [['const raised = snapshot.term > hardState.state.term;', 'const raised = false;']],
  },
  {
    id: 'snapshot-pieces-unchecked',
    bug: 'a snapshot is read without verifying its checksums and digest',
    source: 'etcd 3.5 postmortem',
    file: 'src/server/wal/format/snapshot-format.ts',
    test: 'test/server/wal/scenarios.test.ts',
    edits: [
      [
        'if (found === crc32(bytes, chunkSeed(layout.checksumSeed, number)))',
        'if (found !== null)',
      ],
    ],
    also: [
      {
        file: 'src/core/tree/snapshot/decoder.ts',
        test: 'test/core/tree/snapshot.test.ts',
        edits: [['if (!sameBytes(encodeDigest(digest), this.#expectedDigest)) {', 'if (false) {']],
      },
    ],
  },
  {
    id: 'lost-snapshot-is-no-snapshot',
    bug: 'a missing or damaged snapshot is treated as if none had been written',
    source: 'ZOOKEEPER-2325',
    file: 'src/server/wal/recovery/recovery.ts',
    test: 'test/server/wal/scenarios.test.ts',
    edits: [
      ["throw dataLostError(damaged ?? damage, 'some data of this node is lost');", 'return [];'],
    ],
  },
  {
    id: 'full-cuts-snapshot',
    bug: 'a snapshot cut short by a full disk still replaces the log',
    source: 'etcd#3591, #5518',
    file: 'src/server/wal/snapshots.ts',
    test: 'test/server/wal/full-disk.test.ts',
    edits: [
      [
        'await this.#file.write(this.#writeOffset, parts);',
        "await this.#file.write(this.#writeOffset, parts).catch((error) => {\n            if (error.cause?.code !== 'ENOSPC')\n                throw error;\n        });",
      ],
    ],
  },
  {
    id: 'tail-not-cleared',
    bug: 'stale bytes after the end of the log are not cleared',
    source: 'etcd#6515',
    file: 'src/server/wal/recovery/repair.ts',
    test: 'test/server/wal/scenarios.test.ts',
    edits: [['await fillZero(file, lastSyncMark.offset, nonZeroEndOffset);', '']],
  },
  {
    id: 'page-cache-believed',
    bug: 'a restarted node treats data from the page cache as durable',
    source: 'Rebello et al., ATC 2020',
    file: 'src/server/wal/wal.ts',
    test: 'test/server/wal/scenarios.test.ts',
    edits: [['await rewriteTail(disk, scannedLog);', '']],
  },
  {
    id: 'written-again-in-place',
    bug: 'recovery rewrites records in place, so a power failure can tear them',
    file: 'src/server/wal/recovery/rewrite-tail.ts',
    test: 'test/server/wal/scenarios.test.ts',
    edits: [['writeWrapped(disk, tailCopyPath, format, encode(tailCopy))', 'Promise.resolve()']],
  },
];
