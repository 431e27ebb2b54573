import { ClusterError, readUint32LE } from '../../../base/index.ts';
import { AuthorReader } from '../authors.ts';
import { readEtcdLeaseId } from '../etcd/outcomes.ts';
import { versionKinds } from '../etcd/snapshot.ts';
import { readFileRecord } from '../storage/file-record.ts';
import { authorsVersion } from '../types.ts';
import { ByteReader } from './bytes.ts';
import { ChunkWindow } from './chunk-window.ts';
import { readHeader } from './decoder.ts';
import { hasPreviousValue } from './encoder.ts';

/**
 * Extracts the values from a snapshot of the portable format. Unlike the decoder, it builds no tree,
 * so it needs constant memory and does not verify the digest.
 */
export class SnapshotValueScanner {
  readonly #window = new ChunkWindow();
  readonly #reader = new ByteReader((reason) => {
    throw new ClusterError('ERR_DISK_CORRUPT', `Cannot read the snapshot: ${reason}`);
  });
  readonly #records = skipToValues(this.#reader);
  #hasSkippedFormat = false;
  #recordLength: number | null = null;

  /** Yields the values that end in the next chunk. @throws ERR_DISK_CORRUPT, LaterReleaseError */
  *scan(chunk: Uint8Array): Generator<Uint8Array> {
    const window = this.#window;
    window.add(chunk);
    for (;;) {
      const length = this.#hasSkippedFormat ? (this.#recordLength ?? 4) : 1;
      if (!window.ensureContiguous(length)) return;
      const { bytes, readOffset } = window;
      window.advance(length);
      if (!this.#hasSkippedFormat) this.#hasSkippedFormat = true;
      else if (this.#recordLength === null) this.#recordLength = readUint32LE(bytes, readOffset);
      else {
        this.#recordLength = null;
        this.#reader.beginRecord(bytes, readOffset, readOffset + length);
        if (this.#records.next().value)
          yield bytes.subarray(this.#reader.offset, readOffset + length);
      }
    }
  }
}

/** Each step reads the start of one record, and yields true if the rest of it is a value. */
function* skipToValues(reader: ByteReader): Generator<boolean, undefined> {
  const { etcd, fileCount, lastEvent, leaseCount, state } = readHeader(reader);
  const { behaviourVersion } = state;
  yield false;
  if (hasPreviousValue({ behaviourVersion, lastEvent })) yield reader.byte() === 1;
  for (let left = leaseCount; left > 0; left--) yield false;
  const authors = behaviourVersion >= authorsVersion ? new AuthorReader() : null;
  for (let left = fileCount; left > 0; left--) {
    reader.skip(reader.varint());
    readFileRecord(reader, authors);
    yield true;
  }
  if (etcd === null) return;
  for (let left = etcd.leaseCount; left > 0; left--) yield false;
  const versionCount = reader.varint() + etcd.changeCount;
  yield false;
  for (let left = versionCount; left > 0; left--) yield skipToReplacedValue(reader);
}

function skipToReplacedValue(reader: ByteReader): boolean {
  reader.skip(reader.varint());
  reader.varint();
  if (reader.byte() !== versionKinds.replaced) return false;
  reader.varint();
  reader.varint();
  readEtcdLeaseId(reader);
  return true;
}
