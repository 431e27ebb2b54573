// Encodes requests and hellos with msgpackr. Replies have a faster writer, `ReplyWriter`.
import { Packr } from 'msgpackr';
import { assert, isBytes } from '../../base/index.ts';

/** Receives the values of one message in order. */
export type Packer = {
  /** The negotiated protocol version. */
  readonly version: number;
  null(): void;
  flag(value: boolean): void;
  number(value: number): void;
  text(value: string): void;
  binary(value: Uint8Array): void;
  /** Writes the kind or magic string that starts a record. */
  writeRecordTag(item: number | string): void;
  /** Starts a list. The next `length` values become its items. */
  beginList(length: number): void;
};

type MsgpackValue = null | boolean | number | string | Uint8Array | MsgpackValue[];

/** `parent` is the enclosing list. */
type OpenList = {
  readonly items: MsgpackValue[];
  filledCount: number;
  readonly parent: OpenList | null;
};

// Plain msgpack, without msgpackr's record extension.
const packr = new Packr({ useRecords: false });

/**
 * Builds one message. It checks types at run time, because JavaScript callers can pass anything and
 * a node closes the connection on a message that it cannot decode.
 */
class ValuePacker implements Packer {
  readonly version: number;
  #rootValue: MsgpackValue = null;
  /** The list that was last written to. */
  #openList: OpenList | null = null;

  constructor(version: number) {
    this.version = version;
  }

  /** Returns the encoded message. The caller owns the bytes. */
  end(): Uint8Array {
    const packed = packr.pack(this.#rootValue);
    return new Uint8Array(packed.buffer, packed.byteOffset, packed.length);
  }

  null(): void {
    this.#add(null);
  }

  flag(value: boolean): void {
    assert(typeof value === 'boolean', 'expected a boolean');
    this.#add(value);
  }

  number(value: number): void {
    assert(typeof value === 'number', 'expected a number');
    this.#add(value);
  }

  text(value: string): void {
    assert(typeof value === 'string', 'expected a string');
    this.#add(value);
  }

  binary(value: Uint8Array): void {
    assert(isBytes(value), 'expected a Uint8Array');
    // msgpackr would encode an array of another realm as a list of numbers.
    const { buffer, byteOffset, length } = value;
    this.#add(value instanceof Uint8Array ? value : new Uint8Array(buffer, byteOffset, length));
  }

  writeRecordTag(item: number | string): void {
    this.#add(item);
  }

  beginList(length: number): void {
    const items = new Array<MsgpackValue>(length);
    this.#add(items);
    this.#openList = { items, filledCount: 0, parent: this.#openList };
  }

  #add(value: MsgpackValue): void {
    let open = this.#openList;
    while (open !== null && open.filledCount === open.items.length) open = open.parent;
    this.#openList = open;
    if (open === null) this.#rootValue = value;
    else open.items[open.filledCount++] = value;
  }
}

/** Encodes a message for protocol `version`. The caller owns the returned bytes. */
export function pack(version: number, write: (to: Packer) => void): Uint8Array {
  const packer = new ValuePacker(version);
  write(packer);
  return packer.end();
}
