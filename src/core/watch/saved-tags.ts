// Encodes the tags of consecutive records in the saved history. A tag starts with one of `kinds`.
import {
  type ChangeLabel,
  isChangeId,
  readStoredPurpose,
  toChangeLabel,
  toPurposeCode,
  toWriteSource,
  type WriteSource,
} from '../../base/index.ts';
import type { ByteReader, ByteWriter } from '../tree/index.ts';

const kinds = { none: 0, repeated: 1, connection: 2, id: 3, idWithPurpose: 4 } as const;

const isSameLabel = (a: ChangeLabel, b: ChangeLabel | undefined): boolean =>
  typeof a === 'object' && typeof b === 'object'
    ? a.tag === b.tag && a.purpose === b.purpose
    : a === b;

export class TagWriter {
  #last: ChangeLabel | undefined;

  write(writer: ByteWriter, label: ChangeLabel | undefined): void {
    if (label === undefined) return writer.byte(kinds.none);
    if (isSameLabel(label, this.#last)) return writer.byte(kinds.repeated);
    this.#last = label;
    if (typeof label === 'number') {
      writer.byte(kinds.connection);
      return writer.varint(label);
    }
    writer.byte(typeof label === 'string' ? kinds.id : kinds.idWithPurpose);
    if (typeof label === 'string') return writer.text(label);
    const { purpose, tag } = label;
    writer.text(tag);
    writer.byte(toPurposeCode(purpose));
    for (const text of [purpose.action, purpose.undoes, purpose.message]) writer.text(text);
  }

  /** Follows a tag with the number of the request's events before `revision`. */
  writeSource(writer: ByteWriter, source: WriteSource | undefined, revision: number): void {
    this.write(writer, source && toChangeLabel(source));
    if (source !== undefined) writer.varint(revision - source.firstRevision);
  }
}

export class TagReader {
  #last: ChangeLabel | undefined;
  #lastSource: WriteSource | undefined;

  read(reader: ByteReader): ChangeLabel | undefined {
    const kind = reader.byte();
    if (kind === kinds.none) return undefined;
    if (kind !== kinds.repeated) {
      this.#last = readLabel(reader, kind);
      this.#lastSource = undefined;
    }
    return this.#last ?? reader.fail('invalid change tag');
  }

  /** The events of one request share the result. */
  readSource(reader: ByteReader, revision: number): WriteSource | undefined {
    const label = this.read(reader);
    if (label === undefined) return undefined;
    const firstRevision = Math.max(0, revision - reader.varint());
    if (this.#lastSource?.firstRevision !== firstRevision)
      this.#lastSource = toWriteSource(label, firstRevision);
    return this.#lastSource;
  }
}

function readLabel(reader: ByteReader, kind: number): ChangeLabel | undefined {
  if (kind === kinds.connection) return reader.varint();
  const tag = kind === kinds.id || kind === kinds.idWithPurpose ? reader.text() : '';
  if (!isChangeId(tag)) return undefined;
  if (kind === kinds.id) return tag;
  const purpose = readStoredPurpose(reader.byte(), () => reader.text());
  return purpose === null ? undefined : { tag, purpose };
}
