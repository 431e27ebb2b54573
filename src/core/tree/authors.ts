// Authors of writes, and their encoding in snapshots.
import type { ByteReader, ByteWriter } from './snapshot/bytes.ts';
import type { Author, Authorship } from './types.ts';

/** The name of a client that authenticates with the nodes' read-write secret. */
export const operatorName = 'operator';

/** The authorship of changes that the cluster makes itself. */
export const noAuthorship: Authorship = { by: null, wallSeconds: 0 };

/**
 * Cache size, well above the usual number of concurrent writers. Exceeding it only costs extra
 * objects.
 */
const internedAuthorsMax = 4096;
const internedAuthors = new Map<string, InternedAuthor>();

class InternedAuthor implements Author {
  readonly name: string;
  readonly address: string;
  readonly #hash: number;

  constructor(name: string, address: string) {
    this.name = name;
    this.address = address;
    this.#hash = hashString(`${name}\n${address}`);
  }

  get hash(): number {
    return this.#hash;
  }
}

/**
 * Returns the hash that represents an author in digests. It is cached because hashing both strings
 * on every write would cost more than the rest of the digest.
 */
export const hashAuthor = (author: Author): number =>
  author instanceof InternedAuthor ? author.hash : hashString(`${author.name}\n${author.address}`);

/** 32-bit FNV-1a over the character codes. */
function hashString(text: string): number {
  let mark = 0x811c9dc5;
  for (let i = 0; i < text.length; i++) mark = Math.imul(mark ^ text.charCodeAt(i), 0x01000193);
  return mark;
}

/**
 * Returns an interned author, so that a client's writes share one object. This only affects
 * performance.
 */
export function internAuthor(name: string, address: string): Author {
  const key = `${name} ${address}`;
  const cached = internedAuthors.get(key);
  if (cached !== undefined) return cached;
  if (internedAuthors.size === internedAuthorsMax) internedAuthors.clear();
  const author = new InternedAuthor(name, address);
  internedAuthors.set(key, author);
  return author;
}

/*
 * Snapshot encoding: 0 for no author, 1 for the same author as the previous record, or 2 followed
 * by the name and address. After 1 or 2 comes the time in seconds.
 */

export class AuthorWriter {
  #lastAuthor: Author | null = null;

  write(writer: ByteWriter, { by, wallSeconds }: Authorship): void {
    if (by === null) return writer.byte(0);
    const last = this.#lastAuthor;
    if (by === last || (by.name === last?.name && by.address === last.address)) writer.byte(1);
    else {
      writer.byte(2);
      writer.text(by.name);
      writer.text(by.address);
      this.#lastAuthor = by;
    }
    writer.varint(wallSeconds);
  }
}

export class AuthorReader {
  #lastAuthor: Author | null;

  /** @param last  the author of the previous record. */
  constructor(last: Author | null = null) {
    this.#lastAuthor = last;
  }

  /** If the result is not `null`, the caller must read the time in seconds next. */
  read(reader: ByteReader): Author | null {
    const kind = reader.byte();
    if (kind === 0) return null;
    if (kind === 2) this.#lastAuthor = internAuthor(reader.text(), reader.text());
    return kind > 2 || this.#lastAuthor === null
      ? reader.fail('invalid author tag')
      : this.#lastAuthor;
  }
}
