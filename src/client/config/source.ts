// Decides whether a configuration's files are a document or a directory, and parses them as such.
import { formatShellCommand, limits } from '../../base/index.ts';
import {
  type DocumentFormat,
  documentEndings,
  formatOfDocument,
} from '../../core/documents/index.ts';
import type { FollowedFiles } from '../data/follow.ts';
import { warnEachTime } from '../warnings.ts';
import { validateDocument } from './document.ts';
import { parseDirectory } from './parse-directory.ts';
import { InvalidValueError, type Schema } from './schema.ts';
import type { NextTurn } from './turns.ts';

type SourceDeps = {
  readonly nextTurn: NextTurn;
  readonly isFile: (path: string) => Promise<boolean>;
};

export class ConfigSource<Value> {
  /** Matches every file of the configuration. For a document, it may match others too. */
  readonly glob: string;
  /** Without a trailing slash. */
  readonly #path: string;
  /** `null` if the path can only be a directory. Otherwise it may be either. */
  readonly #format: DocumentFormat | null;
  readonly #schema: Schema<Value>;
  readonly #deps: SourceDeps;
  #wasDocument = false;
  #lastWarning = '';

  constructor(path: string, schema: Schema<Value>, deps: SourceDeps) {
    this.#path = path.replace(/\/$/, '');
    this.#format = formatOfDocument(path);
    this.#schema = schema;
    this.#deps = deps;
    this.glob = this.#format === null ? `${this.#path}/**` : `${this.#path}**`;
  }

  #isBelow(path: string): boolean {
    return path.startsWith(`${this.#path}/`);
  }

  /** Returns false if only neighbours such as `shop.yaml.old` have changed. */
  isAffected({ changes }: FollowedFiles): boolean {
    return (
      this.#format === null ||
      changes.some(({ path }) => path === this.#path || this.#isBelow(path))
    );
  }

  /** @throws InvalidValueError, or what the schema throws. */
  async parse(followed: FollowedFiles): Promise<Value> {
    const [path, format, { isFile, nextTurn }] = [this.#path, this.#format, this.#deps];
    const body = followed.get(path)?.body;
    if (format !== null && body !== undefined) {
      this.#wasDocument = true;
      return validateDocument(this.#schema, { path, body, format }, nextTurn);
    }
    const files = [...followed.values()].filter((file) => this.#isBelow(file.path));
    if (files.length === 0 && format !== null) return this.#parseMissingDocument();
    this.#wasDocument = false;
    if (files.length > limits.configFilesMax)
      throw this.#reject(`it has more than ${limits.configFilesMax} files; use follow instead`);
    if (files.length === 0 && (await isFile(path || '/'))) {
      throw this.#reject(
        `it is a file, not a directory; for a document, use a name that ends in ${documentEndings}`,
      );
    }
    const onWarning = (message: string): void => this.#warn(message);
    return parseDirectory(this.#schema, path, files, { nextTurn, onWarning });
  }

  /** A document that does not exist yet is like an empty directory, which may have the same name. */
  async #parseMissingDocument(): Promise<Value> {
    const path = this.#path;
    if (this.#wasDocument) throw this.#reject('the document was deleted, or is no longer readable');
    const advice = `create it with: ${formatShellCommand(['doozer', 'config', 'apply', path, 'FILE'])}`;
    const hooks = { nextTurn: this.#deps.nextTurn };
    const value = await parseDirectory(this.#schema, path, [], hooks).catch((error: unknown) => {
      if (!(error instanceof InvalidValueError)) throw error;
      const missing = { path, message: `the document does not exist; ${advice}` };
      throw new InvalidValueError([missing, ...error.issues]);
    });
    this.#warn(`${path} does not exist, so the schema's defaults apply; ${advice}`);
    return value;
  }

  #reject(message: string): InvalidValueError {
    return new InvalidValueError([{ path: this.#path || '/', message }]);
  }

  #warn(message: string): void {
    if (message !== this.#lastWarning) warnEachTime(message);
    this.#lastWarning = message;
  }
}
