// Decides whether a configuration's files are a document or a directory, and parses them as such.
import { decodeText, errorMessage, formatShellCommand, limits, utf8 } from '../../base/index.ts';
import {
  type DocumentFormat,
  documentEndings,
  formatOfDocument,
  maskMessages,
} from '../../core/documents/index.ts';
import { findSecrets, secretMask } from '../../core/secrets/index.ts';
import type { UnreadSetting } from '../../protocol/native/index.ts';
import { findDeclaredTypes } from './declared-types.ts';
import { parseDirectory } from './directory/parse-directory.ts';
import { DocumentParser, validateDocument } from './document.ts';
import { InvalidValueError, type Schema } from './schema.ts';
import type { ConfigFile } from './snapshot.ts';
import type { NextTurn } from './turns.ts';
import { listUnread, nestNames } from './unread.ts';

type ParseOptions = {
  readonly nextTurn: NextTurn;
  /** True if the last files were a document, whose absence is then an error. */
  readonly wasDocument?: boolean | undefined;
  readonly onWarning?: (message: string) => void;
};

const problemLinesMax = 5;
/** Searching more files for secrets would block the program, so a message about them loses all that it quotes. */
const searchedBytesMax = 16 * 1024;

/** Returns the first of `count` lines, within the limit for a program's reason. */
export function joinProblems(lines: readonly string[], count: number): string {
  const lengthMax = Math.floor(limits.configProblemCharsMax / (problemLinesMax + 1));
  const shown = lines.slice(0, problemLinesMax).map((line) => {
    const start = line.length > lengthMax ? `${line.slice(0, lengthMax - 3)}...` : line;
    // Half of a surrogate pair cannot be encoded.
    return start.replace(/[\r\n]+/g, ' ').replace(/\p{Cs}/gu, '');
  });
  const more = count > shown.length ? [`and ${count - shown.length} more`] : [];
  return [...shown, ...more].join('\n');
}

export class ConfigSource<Value> {
  /** Matches every file of the configuration. For a document, it may match others too. */
  readonly glob: string;
  /** Without a trailing slash. */
  readonly #path: string;
  /** `null` if the path can only be a directory. Otherwise it may be either. */
  readonly #format: DocumentFormat | null;
  readonly #schema: Schema<Value>;
  readonly #isFile: ((path: string) => Promise<boolean>) | undefined;
  readonly #parser = new DocumentParser();

  /** `isFile` tells a missing directory from a file in its place. */
  constructor(path: string, schema: Schema<Value>, isFile?: (path: string) => Promise<boolean>) {
    this.#path = path.replace(/\/$/, '');
    this.#format = formatOfDocument(path);
    this.#schema = schema;
    this.#isFile = isFile;
    this.glob = this.#format === null ? `${this.#path}/**` : `${this.#path}**`;
  }

  /** Returns false for a neighbour that the glob matches, such as `shop.yaml.old`. */
  readonly isOwn = ({ path }: { readonly path: string }): boolean =>
    path.startsWith(`${this.#path}/`) || (path === this.#path && this.#format !== null);

  findDocument(files: readonly ConfigFile[]): ConfigFile | undefined {
    return files.find(({ path }) => path === this.#path);
  }

  /** @throws InvalidValueError, or what the schema throws. */
  async parse(
    files: readonly ConfigFile[],
    { nextTurn, onWarning, wasDocument }: ParseOptions,
  ): Promise<Value> {
    const [path, format] = [this.#path, this.#format];
    const body = this.findDocument(files)?.body;
    if (format !== null && body !== undefined)
      return validateDocument(this.#schema, { path, body, format }, this.#parser, nextTurn);
    if (files.length === 0 && wasDocument)
      throw this.#reject('the document was deleted, or is no longer readable');
    if (files.length === 0 && format !== null)
      return this.#parseMissingDocument(nextTurn, onWarning);
    if (files.length > limits.configFilesMax)
      throw this.#reject(`it has more than ${limits.configFilesMax} files; use follow instead`);
    if (body !== undefined || (files.length === 0 && (await this.#isFile?.(path || '/')))) {
      throw this.#reject(
        `it is a file, not a directory; for a document, use a name that ends in ${documentEndings}`,
      );
    }
    return parseDirectory(this.#schema, path, files, nextTurn);
  }

  /** Returns the settings in valid files that the schema does not read, or `undefined` if that is unknown. */
  listUnread(
    files: readonly ConfigFile[],
    nextTurn: NextTurn,
  ): Promise<UnreadSetting[] | undefined> {
    const [path, format] = [this.#path, this.#format];
    const body = this.findDocument(files)?.body;
    const readSettings = (): Promise<object> =>
      format !== null && body !== undefined
        ? this.#parser.parse({ path, body, format }, nextTurn)
        : nestNames(path, files, nextTurn);
    // A schema that cannot be outlined, such as one that contains itself, has still accepted the files.
    return listUnread(this.#schema, readSettings, nextTurn).catch(() => undefined);
  }

  /** A document that does not exist yet is like an empty directory, which may have the same name, or else like `{}`. */
  async #parseMissingDocument(
    nextTurn: NextTurn,
    onWarning: ParseOptions['onWarning'],
  ): Promise<Value> {
    const path = this.#path;
    const advice = `create it with: ${formatShellCommand(['doozer', 'config', 'apply', path, 'FILE'])}`;
    const empty = { path, body: utf8('{}'), format: 'json' } as const;
    const parsing =
      (await findDeclaredTypes(this.#schema)) === null
        ? validateDocument(this.#schema, empty, new DocumentParser(), nextTurn)
        : parseDirectory(this.#schema, path, [], nextTurn);
    const value = await parsing.catch((error: unknown) => {
      if (!(error instanceof InvalidValueError)) throw error;
      const missing = { path, message: `the document does not exist; ${advice}` };
      throw new InvalidValueError([missing, ...error.issues]);
    });
    onWarning?.(`${path} does not exist, so the schema's defaults apply; ${advice}`);
    return value;
  }

  #reject(message: string): InvalidValueError {
    return new InvalidValueError([{ path: this.#path || '/', message }]);
  }

  /** Formats an error for the operator, with a line for each issue and names relative to the configuration. */
  describeProblem(error: unknown, files: readonly ConfigFile[]): string {
    const issues =
      error instanceof InvalidValueError
        ? error.issues
        : [{ path: this.#path, message: errorMessage(error) }];
    const lines = issues.slice(0, problemLinesMax).map(({ message, path }) => {
      const name = path.slice(this.#path.length + 1);
      return `${name && `${name}: `}${this.#mask(message, path, files)}`;
    });
    return joinProblems(lines, issues.length);
  }

  /** Hides the likely secrets of a directory's files at or below `path`. A document's errors have none. */
  #mask(message: string, path: string, files: readonly ConfigFile[]): string {
    const prefix = `${path}/`;
    const concerned = files.filter(
      (file) => file.path !== this.#path && (file.path === path || file.path.startsWith(prefix)),
    );
    const bytes = concerned.reduce((sum, file) => sum + file.path.length + file.body.length, 0);
    if (bytes > searchedBytesMax) return message.replace(/["'{[].*/s, secretMask);
    const secrets = concerned.flatMap((file) => {
      const text = decodeText(file.body) ?? '';
      return findSecrets(file.path, text).map(({ end, start }) => text.slice(start, end));
    });
    return maskMessages([{ message, isAboutSecret: secrets.length > 0 }], secrets).join();
  }
}
