// Applies one schema to the documents that match a glob with one `*`.
import { errorMessage } from '../../../base/index.ts';
import type { UnreadSetting } from '../../../protocol/native/index.ts';
import { InvalidValueError, type Schema } from '../schema.ts';
import type { ConfigFile } from '../snapshot.ts';
import { ConfigSource } from '../source.ts';
import type { NextTurn } from '../turns.ts';

export type Outcome<Value> = { readonly name: string; readonly file: ConfigFile } & (
  | { readonly value: Value }
  | { readonly error: InvalidValueError }
);

/** The documents that are validated together, in one iteration of the event loop. */
const chunkDocumentsMax = 128;
const chunkBytesMax = 16 * 1024;

const parseOptions = { wasDocument: true, onWarning: (): void => undefined };

export class DocumentSchema<Value> {
  readonly glob: string;
  readonly #schema: Schema<Value>;
  readonly #nextTurn: NextTurn;
  /** The text before and after the `*`. */
  readonly #head: string;
  readonly #tail: string;

  constructor(glob: string, schema: Schema<Value>, nextTurn: NextTurn) {
    this.glob = glob;
    this.#schema = schema;
    this.#nextTurn = nextTurn;
    this.#head = glob.slice(0, glob.indexOf('*'));
    this.#tail = glob.slice(this.#head.length + 1);
  }

  /** Returns the part of a matching path that `*` stands for. */
  toName(path: string): string {
    return path.slice(this.#head.length, -this.#tail.length);
  }

  /** Rejects only if the updates end. */
  async validateAll(files: readonly ConfigFile[]): Promise<Outcome<Value>[]> {
    const outcomes: Outcome<Value>[] = [];
    let chunk: Promise<Outcome<Value>>[] = [];
    let chunkBytes = 0;
    for (const file of files) {
      if (chunk.length === chunkDocumentsMax || chunkBytes >= chunkBytesMax) {
        outcomes.push(...(await Promise.all(chunk)));
        chunk = [];
        chunkBytes = 0;
        await this.#nextTurn();
      }
      chunk.push(this.#validate(file));
      chunkBytes += file.body.length;
    }
    outcomes.push(...(await Promise.all(chunk)));
    return outcomes;
  }

  #validate(file: ConfigFile): Promise<Outcome<Value>> {
    return this.#toSource(file)
      .parse([file], parseOptions)
      .then(
        (value) => ({ name: this.toName(file.path), file, value }),
        (cause: unknown) => this.reject(file, cause),
      );
  }

  /** An exception of the schema does not name its document, so it becomes the cause of an error that does. */
  reject(file: ConfigFile, cause: unknown): Outcome<Value> {
    const { path } = file;
    const error =
      cause instanceof InvalidValueError
        ? cause
        : Object.assign(new InvalidValueError([{ path, message: errorMessage(cause) }]), { cause });
    return { name: this.toName(path), file, error };
  }

  describeProblem(file: ConfigFile, error: InvalidValueError): string {
    return this.#toSource(file).describeProblem(error, [file]);
  }

  listUnread(file: ConfigFile): Promise<UnreadSetting[] | undefined> {
    return this.#toSource(file).listUnread([file]);
  }

  #toSource({ path }: ConfigFile): ConfigSource<Value> {
    return new ConfigSource(path, this.#schema, {
      nextTurn: this.#nextTurn,
      isFile: () => Promise.resolve(true),
    });
  }
}
