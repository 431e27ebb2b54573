// Bugs in what makes promises durable.
export const wal = [
  {
    id: 'no-sync',
    bug: 'entries are acknowledged without a sync',
    source: 'Jepsen NATS 2.12.1: lazy fsync; row 43',
    file: 'src/server/wal/log.js',
    edits: [['[this.#ringEntry]);\n        await this.#file.sync();', '[this.#ringEntry]);']],
  },
  {
    id: 'no-ring',
    bug: 'nothing tells a torn record from a rotten one',
    source: 'etcd#11488; Alagappan et al., FAST 2018; row 22',
    file: 'src/server/wal/log.js',
    edits: [
      ['if (!this.#alone)\n            await this.#file.write(slot, [this.#ringEntry]);', ''],
    ],
  },
  {
    id: 'truncate-rotten',
    bug: 'a rotten tail is cut as if it were torn',
    source: 'etcd#6515, #11488; row 22',
    file: 'src/server/wal/examine.js',
    edits: [
      [
        'const evidence = furthest([state.suspect, image.suspect, contradiction(snapshot, image)]);',
        'const evidence = state.suspect;',
      ],
    ],
  },
  {
    id: 'overruled-end-believed',
    bug: 'an end that a later leader replaced is taken for further than what replaced it, and is lost',
    source: 'consensus rule: suspects; Raft 5.3',
    file: 'src/server/wal/recovery.js',
    edits: [['suspect: { index: nextIndex(last.index), term: last.term }', 'suspect: evidence']],
  },
  {
    id: 'one-slot-of-hard-state',
    bug: 'term and vote stand in one place only',
    source: 'consensus rule: both slots; a flipped byte between vote and restart',
    file: 'src/server/wal/hard-state.js',
    edits: [
      [
        'for (const slot of [1 - this.#newestAt, this.#newestAt]) {',
        'for (const slot of [1 - this.#newestAt]) {',
      ],
    ],
  },
  {
    id: 'hard-state-without-sync',
    bug: 'term and vote are promised before they are durable',
    source: 'Raft figure 2',
    file: 'src/server/wal/hard-state.js',
    edits: [
      [
        'await this.#file.write(slot * slotBytes, [bytes]);\n            await this.#file.sync();',
        'await this.#file.write(slot * slotBytes, [bytes]);',
      ],
    ],
  },
  {
    id: 'segment-name-not-synced',
    bug: 'the name of a new segment is not durable',
    source: 'consensus rule: fsync of file and folder',
    file: 'src/server/wal/segments.js',
    edits: [
      [
        'await disk.rename(preparedPath, path);\n    await disk.syncFolder(names.log);',
        'await disk.rename(preparedPath, path);',
      ],
    ],
  },
  {
    id: 'snapshot-not-synced',
    bug: 'a snapshot takes its name before its bytes are durable',
    source: 'ZOOKEEPER-2325; row 38',
    file: 'src/server/wal/snapshots.js',
    edits: [
      ['await this.#put(trailer);\n        await this.#file.sync();', 'await this.#put(trailer);'],
    ],
  },
  {
    id: 'compact-too-far',
    bug: 'log goes before the snapshot that covers it is durable',
    source: 'etcd#17780, #4220; rows 24 and 32',
    file: 'src/server/wal/log.js',
    edits: [
      [
        'const upTo = logIndex(Math.min(through, covered));',
        'const upTo = logIndex(through + 0 * covered);',
      ],
    ],
    also: [
      {
        file: 'src/server/node/snapshot-writer.js',
        edits: [
          [
            'const figures = await this.#writeOrSpend(state, meta);',
            'await log.compact(meta.index);\n        const figures = await this.#writeOrSpend(state, meta);',
          ],
        ],
      },
    ],
  },
  {
    id: 'sync-retried',
    bug: 'a failed sync is tried again and believed',
    source: 'fsyncgate; Rebello et al., ATC 2020; row 50',
    file: 'src/server/wal/log.js',
    edits: [
      [
        '[this.#ringEntry]);\n        await this.#file.sync();',
        '[this.#ringEntry]);\n        await this.#file.sync().catch(() => this.#file.sync());',
      ],
    ],
  },
  {
    id: 'boot-not-raised',
    bug: 'a restart keeps its boot number',
    source: 'consensus rule: boot numbers',
    file: 'src/server/wal/wal.js',
    edits: [
      [
        'const boot = bootNumber(hardState.state.boot + 1);',
        'const boot = bootNumber(Math.max(1, hardState.state.boot));',
      ],
    ],
  },
  {
    id: 'checksum-ignored',
    bug: 'a record is believed without its checksum',
    source: 'etcd#14098; Jepsen NATS: one bit; rows 22 and 43',
    file: 'src/server/wal/scanner.js',
    edits: [
      [
        'if (crc32(this.#bytes.subarray(i + 4, bodyEnd), this.#seed) !== checksum)\n            return null;',
        '',
      ],
    ],
  },
  {
    id: 'identity-first',
    bug: 'a folder is called a node’s before it is whole',
    source: 'etcd#12578, #16596; row 23',
    file: 'src/server/wal/wal.js',
    edits: [['await this.#clearUnused();', 'await writeIdentity(this.#disk, identity);']],
  },
  {
    id: 'snapshot-ahead-of-term',
    bug: 'a snapshot of a later term than the one written down is started with',
    source: 'ZOOKEEPER-2354; row 40',
    file: 'src/server/wal/wal.js',
    edits: [['const raised = snapshot.term > hardState.state.term;', 'const raised = false;']],
  },
  {
    id: 'snapshot-pieces-unchecked',
    bug: 'a snapshot is read without its checksums and its digest',
    source: 'etcd 3.5 postmortem: a check that passes silently; row 21',
    file: 'src/server/wal/snapshot-format.js',
    edits: [['if (found === crc32(bytes, pieceSeed(layout.seed, number)))', 'if (found !== null)']],
    also: [
      {
        file: 'src/core/tree/snapshot-decoder.js',
        edits: [
          ['if (!sameBytes(bytesOfDigest(snapshotDigest(state)), this.#digest)) {', 'if (false) {'],
        ],
      },
    ],
  },
  {
    id: 'lost-snapshot-is-no-snapshot',
    bug: 'a snapshot that is gone or damaged is taken for none',
    source: 'ZOOKEEPER-2325; row 38',
    file: 'src/server/wal/recovery.js',
    edits: [["throw lost(damaged ?? damage, 'some data of this node is lost');", 'return [];']],
  },
  {
    id: 'full-cuts-snapshot',
    bug: 'a snapshot for which there was no room takes the place of the log all the same',
    source: 'etcd#3591, #5518; row 24',
    file: 'src/server/wal/snapshots.js',
    edits: [
      [
        'await this.#file.write(this.#at, parts);',
        "await this.#file.write(this.#at, parts).catch((error) => {\n            if (error.cause?.code !== 'ENOSPC')\n                throw error;\n        });",
      ],
    ],
  },
  {
    id: 'tail-not-cleared',
    bug: 'what lies behind the end of the log is not cleared away',
    source: 'etcd#6515: garbage behind the end; row 22',
    file: 'src/server/wal/repair.js',
    edits: [['await fillZero(file, mark.offset, dirtyTo);', '']],
  },
  {
    id: 'page-cache-believed',
    bug: 'a restart vouches for what it reads, though it may never have reached the disk',
    source: 'Rebello et al., ATC 2020; row 50',
    file: 'src/server/wal/wal.js',
    edits: [['await writeAgain(disk, image);', '']],
  },
  {
    id: 'written-again-in-place',
    bug: 'what a restart read is written again in its place, and a power cut tears it',
    source: 'consensus rule: nothing durable is put at risk',
    file: 'src/server/wal/again.js',
    edits: [['await writeWrapped(disk, againPath, format, encode(again));', '']],
  },
];
