// The text of a cache file. Version 1 is one JSON object with all files. Version 2 has that object as its first line,
// and a further line for each later write. A line takes effect whole or not at all, so a crash leaves an earlier state.
import { isRecord, parseRecord, sameBytes } from '../../../base/index.ts';
import type { PrivateFiles } from '../private-files.ts';

export const fileStart = '{"doozerConfigCache":';
/** A smaller cache costs about as much to replace as to extend, so it has version 1, which every release reads. */
const extensibleCharsMin = 64 * 1024;

type Codec = Pick<PrivateFiles, 'fromBase64' | 'toBase64'>;

/** By the name below the configuration's path. */
export type CachedFiles = Map<string, { readonly body: Uint8Array; readonly revision: number }>;

type Header = { readonly cluster: unknown; readonly path: unknown; readonly id: unknown };

/** What a cache file contains. Its text is ASCII, so its length is also its size. */
export class CacheContents {
  readonly header: Header;
  readonly files: CachedFiles;
  /** The length of the text that has been read. */
  length: number;
  /** False for version 1, and after a line that is cut short or damaged. */
  isExtensible: boolean;
  readonly #codec: Codec;
  readonly #firstLength: number;
  #lineCount = 0;

  private constructor(codec: Codec, header: Header, files: CachedFiles, length: number) {
    this.#codec = codec;
    this.header = header;
    this.files = files;
    this.length = length;
    this.#firstLength = length;
    this.isExtensible = header.id !== undefined;
  }

  /** @param header Its `id` must differ from that of every earlier text of the file. */
  static create(
    codec: Codec,
    { cluster, id: given, path }: Header,
    files: CachedFiles,
  ): { readonly contents: CacheContents; readonly text: string } {
    const encoded = encodeFiles(codec, files);
    const chars = encoded.reduce((sum, { base64, name }) => sum + name.length + base64.length, 0);
    const id = chars < extensibleCharsMin ? undefined : given;
    const version = id === undefined ? 1 : 2;
    const text = `${JSON.stringify({ doozerConfigCache: version, id, cluster, path, files: encoded })}\n`;
    return { contents: new CacheContents(codec, { cluster, id, path }, files, text.length), text };
  }

  /** Returns the path that the text names, and its contents, which are `null` if it is damaged. */
  static parse(codec: Codec, text: string): { path: unknown; contents: CacheContents | null } {
    const end = text.startsWith(`${fileStart}2,`) ? text.indexOf('\n') + 1 : text.length;
    const { cluster, doozerConfigCache, files, id, path } = parseRecord(text.slice(0, end)) ?? {};
    const decoded = decodeFiles(codec, files);
    if (decoded === null || doozerConfigCache !== (id === undefined ? 1 : 2))
      return { path, contents: null };
    const contents = new CacheContents(codec, { cluster, id, path }, decoded, end);
    contents.extend(text.slice(end));
    return { path, contents };
  }

  /** The start of an extensible file, which no replacement of it has. */
  get start(): string {
    return `${fileStart}2,"id":${JSON.stringify(this.header.id)},`;
  }

  /** Applies the text that follows `length`. */
  extend(text: string): void {
    this.length += text.length;
    const lines = text.split('\n');
    const isCutShort = lines.pop() !== '';
    this.isExtensible &&= lines.every((line) => this.#apply(line)) && !isCutShort;
  }

  /** Returns false for a damaged line. */
  #apply(line: string): boolean {
    const { deleted, files, id, number } = parseRecord(line) ?? {};
    const decoded = decodeFiles(this.#codec, files);
    if (decoded === null || !Array.isArray(deleted)) return false;
    // Processes may share the file. This line's writer has lost a race, and tries again.
    if (id !== this.header.id || number !== this.#lineCount + 1) return true;
    this.#lineCount++;
    for (const name of deleted) this.files.delete(name);
    for (const [name, file] of decoded) this.files.set(name, file);
    return true;
  }

  /** Returns the line that leads to `files`, '' if none is needed, or `null` if the file should be replaced. */
  formatChanges(files: CachedFiles): string | null {
    const changed: CachedFiles = new Map();
    for (const [name, file] of files) {
      const stored = this.files.get(name);
      if (stored?.revision !== file.revision) changed.set(name, file);
      else if (stored.body === file.body) continue;
      // Sharing the body saves its memory, and the next comparison.
      else (sameBytes(stored.body, file.body) ? this.files : changed).set(name, file);
    }
    const deleted = [...this.files.keys().filter((name) => !files.has(name))];
    if (changed.size + deleted.length === 0) return '';
    if (changed.size + deleted.length >= files.size) return null;
    const { id } = this.header;
    const encoded = encodeFiles(this.#codec, changed);
    const line = `${JSON.stringify({ id, number: this.#lineCount + 1, files: encoded, deleted })}\n`;
    return this.length + line.length > 2 * this.#firstLength ? null : line;
  }
}

const encodeFiles = (codec: Codec, files: CachedFiles) =>
  Array.from(files, ([name, { body, revision }]) => ({
    name,
    revision,
    base64: codec.toBase64(body),
  }));

function decodeFiles(codec: Codec, files: unknown): CachedFiles | null {
  if (!Array.isArray(files)) return null;
  const decoded: CachedFiles = new Map();
  for (const file of files) {
    const { base64, name, revision } = isRecord(file) ? file : {};
    if (typeof name !== 'string' || typeof base64 !== 'string' || !Number.isSafeInteger(revision))
      return null;
    decoded.set(name, { body: codec.fromBase64(base64), revision: revision as number });
  }
  return decoded;
}
