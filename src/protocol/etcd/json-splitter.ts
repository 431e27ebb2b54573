import { ByteCollector, limits } from '../../base/index.ts';
import { etcdErrors, MessageError, malformed } from './errors.ts';

const [quote, backslash, openBrace, closeBrace, space] = [0x22, 0x5c, 0x7b, 0x7d, 0x20];
const utf8Bom = [0xef, 0xbb, 0xbf];

const isPadding = (byte: number): boolean => byte <= space || utf8Bom.includes(byte);

/** Finds the ends of consecutive JSON objects. */
export class JsonObjectScanner {
  #depth = 0;
  #isInString = false;
  #isEscaped = false;

  get isBetweenObjects(): boolean {
    return this.#depth === 0;
  }

  /** Advances by one byte. Returns true if it closes the outermost object, or cannot precede one. */
  consumeByte(byte: number): boolean {
    if (this.#depth === 0 && byte !== openBrace) return !isPadding(byte);
    if (this.#isEscaped) this.#isEscaped = false;
    else if (byte === quote) this.#isInString = !this.#isInString;
    else if (this.#isInString) this.#isEscaped = byte === backslash;
    else if (byte === openBrace) this.#depth++;
    else if (byte === closeBrace) return --this.#depth === 0;
    return false;
  }
}

/** Splits the body of a streaming request into its consecutive JSON objects. */
export class JsonSplitter {
  readonly #bytesMax: number;
  readonly #pending: ByteCollector;
  readonly #scanner = new JsonObjectScanner();

  constructor(bytesMax: number = limits.etcdJsonBytesMax) {
    this.#bytesMax = bytesMax;
    this.#pending = new ByteCollector(bytesMax);
  }

  /** The size of the incomplete object. If it is not 0 at the end, the body is truncated. */
  get pendingBytes(): number {
    return this.#pending.length;
  }

  /** Returns the objects that `chunk` completes. @throws MessageError */
  pushAndTakeObjects(chunk: Uint8Array): Uint8Array[] {
    const objects: Uint8Array[] = [];
    let start = 0;
    for (let at = 0; at < chunk.length; at++) {
      const byte = chunk[at] ?? 0;
      if (this.#scanner.isBetweenObjects && byte !== openBrace) {
        if (!isPadding(byte)) throw malformed('the request body must consist of JSON objects');
        start = at + 1;
      } else if (this.#scanner.consumeByte(byte)) {
        this.#append(chunk.subarray(start, at + 1));
        objects.push(this.#pending.take());
        start = at + 1;
      }
    }
    if (start < chunk.length) this.#append(new Uint8Array(chunk.subarray(start)));
    return objects;
  }

  #append(part: Uint8Array): void {
    if (this.#pending.length + part.length > this.#bytesMax)
      throw new MessageError(etcdErrors.requestTooLarge);
    this.#pending.append(part);
  }
}
