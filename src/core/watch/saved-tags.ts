// Encodes the tags of consecutive records in the saved history. A tag is 0 if there is none, 1 if it
// equals the previous one, 2 followed by a connection's number, or 3 followed by a change's id.
import { type ChangeTag, isChangeId, type WriteSource } from '../../base/index.ts';
import type { ByteReader, ByteWriter } from '../tree/index.ts';

export class TagWriter {
  #last: ChangeTag | undefined;

  write(writer: ByteWriter, tag: ChangeTag | undefined): void {
    if (tag === undefined) return writer.byte(0);
    if (tag === this.#last) return writer.byte(1);
    this.#last = tag;
    writer.byte(typeof tag === 'number' ? 2 : 3);
    if (typeof tag === 'number') writer.varint(tag);
    else writer.text(tag);
  }

  /** Follows a tag with the number of the request's events before `revision`. */
  writeSource(writer: ByteWriter, source: WriteSource | undefined, revision: number): void {
    this.write(writer, source?.tag);
    if (source !== undefined) writer.varint(revision - source.firstRevision);
  }
}

export class TagReader {
  #last: ChangeTag | undefined;
  #lastSource: WriteSource | undefined;

  read(reader: ByteReader): ChangeTag | undefined {
    const kind = reader.byte();
    if (kind === 0) return undefined;
    if (kind === 2) this.#last = reader.varint();
    else if (kind === 3) this.#last = reader.text();
    const tag = this.#last;
    if (kind > 3 || tag === undefined || (kind === 3 && !isChangeId(String(tag))))
      return reader.fail('invalid change tag');
    return tag;
  }

  /** The events of one request share the result. */
  readSource(reader: ByteReader, revision: number): WriteSource | undefined {
    const tag = this.read(reader);
    if (tag === undefined) return undefined;
    const firstRevision = Math.max(0, revision - reader.varint());
    if (this.#lastSource?.tag !== tag || this.#lastSource.firstRevision !== firstRevision)
      this.#lastSource = { tag, firstRevision };
    return this.#lastSource;
  }
}
