// Keeps the last valid files of a configuration in a private local file. It holds the stored text
// instead of the schema's value, so that a new version of the program validates it with its own schema.
import { errorMessage, isRecord, parseRecord } from '../../base/index.ts';
import { warnEachTime } from '../common/index.ts';
import type { PrivateFiles } from './private-files.ts';
import type { ConfigFile, Snapshot } from './snapshot.ts';

const formatVersion = 1;
const fileStart = '{"doozerConfigCache":';

type CacheOptions = {
  readonly disk: PrivateFiles;
  readonly file: string;
  readonly path: string;
  readonly ownPath: string;
  readonly getClusterId: () => string | null;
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
  #lastWarning = '';

  constructor({ disk, file, getClusterId, ownPath, path }: CacheOptions) {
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
      const {
        cluster,
        doozerConfigCache,
        files,
        path = this.#path,
      } = parseRecord(text ?? '') ?? {};
      // A crash of the machine can leave a file that is cut short or has only zeros.
      const start = (text ?? '').slice(0, fileStart.length).replace(/\0+$/, '');
      this.#isWritable = fileStart.startsWith(start) && path === this.#path;
      if (text === null || text === '') return;
      if (!this.#isWritable)
        throw new Error(
          `it is not a cache of ${this.#path}, and stays as it is; choose another file`,
        );
      if (doozerConfigCache !== formatVersion || !Array.isArray(files))
        throw new Error('it is damaged');
      const parsed = files.map((file) => this.#parseFile(file));
      this.#atStart = { cluster, snapshot: { files: parsed, through: 0, origin: 'cache' } };
    } catch (error) {
      this.warnUnusable(error);
    }
  }

  warnUnusable(error: unknown): void {
    this.#warn(`Cannot use the cache file ${this.file}: ${errorMessage(error)}`);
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
  async write(files: readonly ConfigFile[]): Promise<void> {
    if (!this.#isWritable) return;
    const encoded = files.map(({ body, path, revision }) => ({
      name: path.slice(this.#ownPath.length),
      revision,
      base64: this.#disk.toBase64(body),
    }));
    const content = {
      doozerConfigCache: formatVersion,
      cluster: this.#getClusterId(),
      path: this.#path,
      files: encoded,
    };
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
