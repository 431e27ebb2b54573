// Keeps the last valid files of a configuration in a private local file. It holds the stored text
// instead of the schema's value, so that a new version of the program validates it with its own schema.
import { errorMessage, isRecord, parseRecord } from '../../base/index.ts';
import type { PrivateFiles } from '../types.ts';
import { warnEachTime } from '../warnings.ts';
import type { ConfigFile, Snapshot } from './snapshot.ts';

const formatVersion = 1;
const fileStart = '{"doozerConfigCache":';

export class ConfigCache {
  readonly file: string;
  readonly #disk: PrivateFiles;
  /** The configuration's path in the whole tree. */
  readonly #path: string;
  /** Its path for this client, which may use a namespace, without a trailing slash. */
  readonly #ownPath: string;
  /** The option may name another file by mistake, so only a file that is known to be this cache is replaced. */
  #isWritable = false;
  #lastWarning = '';

  constructor(disk: PrivateFiles, file: string, path: string, ownPath: string) {
    this.#ownPath = ownPath.replace(/\/$/, '');
    this.#disk = disk;
    this.file = file;
    this.#path = path;
  }

  /** Returns `null` if there is no usable cache. */
  async read(): Promise<Snapshot | null> {
    try {
      const text = await this.#disk.read(this.file);
      const { doozerConfigCache, files, path = this.#path } = parseRecord(text ?? '') ?? {};
      // A crash of the machine can leave a file that is cut short or has only zeros.
      const start = (text ?? '').slice(0, fileStart.length).replace(/\0+$/, '');
      this.#isWritable = fileStart.startsWith(start) && path === this.#path;
      if (text === null || text === '') return null;
      if (!this.#isWritable)
        throw new Error(
          `it is not a cache of ${this.#path}, and stays as it is; choose another file`,
        );
      if (doozerConfigCache !== formatVersion || !Array.isArray(files))
        throw new Error('it is damaged');
      return { files: files.map((file) => this.#parseFile(file)), through: 0, origin: 'cache' };
    } catch (error) {
      this.#warn(`Cannot use the cache file ${this.file}: ${errorMessage(error)}`);
      return null;
    }
  }

  #parseFile(file: unknown): ConfigFile {
    const { base64, name, revision } = isRecord(file) ? file : {};
    if (typeof name !== 'string' || typeof base64 !== 'string' || !Number.isSafeInteger(revision))
      throw new Error('it is damaged');
    return {
      path: this.#ownPath + name,
      body: this.#disk.fromBase64(base64),
      revision: revision as number,
    };
  }

  /** Warns instead of failing, because the program has its value. */
  async write({ files }: Snapshot): Promise<void> {
    if (!this.#isWritable) return;
    const encoded = files.map(({ body, path, revision }) => ({
      name: path.slice(this.#ownPath.length),
      revision,
      base64: this.#disk.toBase64(body),
    }));
    const content = { doozerConfigCache: formatVersion, path: this.#path, files: encoded };
    try {
      await this.#disk.replace(this.file, `${JSON.stringify(content)}\n`);
      this.#lastWarning = '';
    } catch (error) {
      this.#warn(
        `Cannot write the cache file ${this.file}, so a start from it would miss changes: ${errorMessage(error).replace(/, \w+ '.*/s, '')}`,
      );
    }
  }

  #warn(message: string): void {
    if (message !== this.#lastWarning) warnEachTime(message);
    this.#lastWarning = message;
  }
}
