// Bugs in the storage of values on disk.
export const values = [
  {
    id: 'value-evicted-unwritten',
    bug: 'a value leaves the memory before it is written (V1)',
    file: 'src/server/values/values.ts',
    test: 'test/server/values/values.test.ts',
    edits: [
      [
        'this.#newValues.append(file, file.body);',
        'this.#newValues.append(file, file.body); file.evictBody();',
      ],
    ],
  },
  {
    id: 'value-unverified',
    bug: 'a value from the disk is served without comparing its checksum (V2)',
    file: 'src/server/values/files.ts',
    test: 'test/server/values/values.test.ts',
    edits: [['bytes !== null && matchesLocation(bytes, read)', 'bytes !== null']],
  },
  {
    id: 'value-read-in-apply',
    bug: 'an entry is applied without loading its values first (V2)',
    file: 'src/server/node/values/entry-values.ts',
    test: 'test/server/node/entry-values.test.ts',
    edits: [['if (!files.every(isLoaded))', 'if (false)']],
  },
  {
    id: 'value-file-missed',
    bug: 'a running node does not notice that a value file is gone',
    file: 'src/server/values/file-checks.ts',
    test: 'test/server/values/values.test.ts',
    edits: [['bytes >= writtenBytes', 'true']],
  },
  {
    id: 'value-unsynced',
    bug: 'a snapshot is published before its values are synced (V3)',
    file: 'src/server/values/appender.ts',
    test: 'test/server/values/values.test.ts',
    edits: [['await this.#exclusively(() => this.#sync());', '']],
  },
  {
    id: 'value-file-deleted-early',
    bug: 'a cleaned file is deleted while the stored snapshot refers to it (V3)',
    file: 'src/server/values/cleaner.ts',
    test: 'test/server/values/values.test.ts',
    edits: [['emptiedBytes += file.bytes;', 'await this.#files.delete(file, 0);']],
  },
];
