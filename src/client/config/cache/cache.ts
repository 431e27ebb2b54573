// Keeps the last valid files of a configuration in a private local file. It holds the stored text
// instead of the schema's value, so that a new version of the program validates it with its own schema.
import { errorMessage, type Prng } from '../../../base/index.ts';
import { warnEachTime } from '../../common/index.ts';
import type { PrivateFiles } from '../private-files.ts';
import type { ConfigFile, Snapshot } from '../snapshot.ts';
import { CacheContents, type CachedFiles, fileStart } from './format.ts';

/** The second append follows a lost race with another process. The last try only verifies it. */
const triesMax = 3;

type CacheOptions = {
  readonly disk: PrivateFiles;
  readonly file: string;
  readonly path: string;
  readonly ownPath: string;
  readonly getClusterId: () => string | null;
  readonly prng: Prng;
};

export class ConfigCache {
  readonly file: string;
  readonly #disk: PrivateFiles;
  /** The configuration's path in the whole tree. */
  readonly #path: string;
  /** Its path for this client, which may use a namespace, without a trailing slash. */
  readonly #ownPath: string;
  /** The option may name another file by mistake, so only a file that is known to be this cache is replaced. */
  #isWritable = false;
  readonly #getClusterId: () => string | null;
  #atStart: { readonly snapshot: Snapshot; readonly cluster: unknown } | null = null;
  readonly #prng: Prng;
  /** What the file contained when this process last looked. */
  #stored: CacheContents | null = null;
  #lastWarning = '';

  constructor({ disk, file, getClusterId, ownPath, path, prng }: CacheOptions) {
    this.#prng = prng;
    this.#getClusterId = getClusterId;
    this.#ownPath = ownPath.replace(/\/$/, '');
    this.#disk = disk;
    this.file = file;
    this.#path = path;
  }

  /** What `load` has found, unless the client has since reached another cluster than the one that wrote it. */
  get snapshot(): Snapshot | null {
    const clusterId = this.#getClusterId();
    if (this.#atStart === null) return null;
    return clusterId === null || clusterId === this.#atStart.cluster
      ? this.#atStart.snapshot
      : null;
  }

  /** Warns if the file is not usable. */
  async load(): Promise<void> {
    try {
      const text = await this.#disk.read(this.file);
      const { contents, path = this.#path } = CacheContents.parse(this.#disk, text ?? '');
      // A crash of the machine can leave a file that is cut short or has only zeros.
      const start = (text ?? '').slice(0, fileStart.length).replace(/\0+$/, '');
      this.#isWritable = fileStart.startsWith(start) && path === this.#path;
      if (text === null || text === '') return;
      if (!this.#isWritable)
        throw new Error(
          `it is not a cache of ${this.#path}, and stays as it is; choose another file`,
        );
      if (contents === null) throw new Error('it is damaged');
      const files = Array.from(contents.files, ([name, file]) => ({
        ...file,
        path: this.#ownPath + name,
      }));
      const { cluster } = contents.header;
      this.#atStart = { cluster, snapshot: { files, through: 0, origin: 'cache' } };
      this.#stored = contents;
    } catch (error) {
      this.warnUnusable(error);
    }
  }

  warnUnusable(error: unknown): void {
    this.#warn(`Cannot use the cache file ${this.file}: ${errorMessage(error)}`);
  }

  /** Warns instead of failing, because the program has its value. */
  async write(files: readonly ConfigFile[]): Promise<void> {
    if (!this.#isWritable) return;
    const byName: CachedFiles = new Map(
      files.map((file) => [file.path.slice(this.#ownPath.length), file]),
    );
    try {
      // Replacing needs other permissions, and repairs a line that a full disk has cut short.
      if (!(await this.#tryAppend(byName).catch(() => false))) await this.#replace(byName);
      this.#lastWarning = '';
    } catch (error) {
      this.#warn(
        `Cannot write the cache file ${this.file}, so a start from it would miss changes: ${errorMessage(error).replace(/, \w+ '.*/s, '')}`,
      );
    }
  }

  /** Returns true once the file contains `files`. Another process may have written some or all of the changes. */
  async #tryAppend(files: CachedFiles): Promise<boolean> {
    for (let tryCount = 1; ; tryCount++) {
      const line = (await this.#catchUp())?.formatChanges(files) ?? null;
      if (line === null || line === '' || tryCount === triesMax) return line === '';
      await this.#disk.append(this.file, line);
    }
  }

  /** Reads what is new in the file. Returns `null` if it cannot be extended. */
  async #catchUp(): Promise<CacheContents | null> {
    for (let tryCount = 1; this.#stored?.isExtensible === true; tryCount++) {
      const stored = this.#stored;
      const { cluster, path } = stored.header;
      if (cluster !== this.#getClusterId() || path !== this.#path) break;
      const text = await this.#disk.readRest(this.file, stored.start, stored.length);
      if (text !== null) {
        stored.extend(text);
        return stored.isExtensible ? stored : null;
      }
      if (tryCount > 1) break;
      const replaced = (await this.#disk.read(this.file)) ?? '';
      this.#stored = CacheContents.parse(this.#disk, replaced).contents;
    }
    return null;
  }

  async #replace(files: CachedFiles): Promise<void> {
    const id = [0, 1].map(() => this.#prng.below(2 ** 32).toString(36)).join('-');
    const header = { cluster: this.#getClusterId(), id, path: this.#path };
    const { contents, text } = CacheContents.create(this.#disk, header, files);
    await this.#disk.replace(this.file, text);
    this.#stored = contents;
  }

  #warn(message: string): void {
    if (message !== this.#lastWarning) warnEachTime(message);
    this.#lastWarning = message;
  }
}
