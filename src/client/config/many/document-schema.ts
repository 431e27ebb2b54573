// Applies one schema to the documents that match a glob with one `*`.
import { errorMessage, limits } from '../../../base/index.ts';
import type { Clock } from '../../../io/interfaces/index.ts';
import type { UnreadSetting } from '../../../protocol/native/index.ts';
import { describeStall } from '../run-schema.ts';
import { InvalidValueError, type Schema } from '../schema.ts';
import type { ConfigFile } from '../snapshot.ts';
import { ConfigSource } from '../source.ts';
import type { NextTurn } from '../turns.ts';
import { Progress } from './progress.ts';

export type Outcome<Value> = { readonly name: string; readonly file: ConfigFile } & (
  | { readonly value: Value }
  | {
      readonly error: InvalidValueError;
      /** The real outcome, if the error only says that the schema has not finished. */
      readonly late?: Promise<Outcome<Value>>;
    }
);

/** The documents that are validated together, in one iteration of the event loop. */
const chunkDocumentsMax = 128;
const chunkBytesMax = 16 * 1024;
/** The asynchronous validations of one change that run at once, apart from stalled ones. */
const runningMax = 128;

const parseOptions = { wasDocument: true, onWarning: (): void => undefined };

export class DocumentSchema<Value> {
  readonly glob: string;
  readonly #schema: Schema<Value>;
  readonly #nextTurn: NextTurn;
  readonly #clock: Clock;
  /** The text before and after the `*`. */
  readonly #head: string;
  readonly #tail: string;

  constructor(glob: string, schema: Schema<Value>, nextTurn: NextTurn, clock: Clock) {
    this.glob = glob;
    this.#clock = clock;
    this.#schema = schema;
    this.#nextTurn = nextTurn;
    this.#head = glob.slice(0, glob.indexOf('*'));
    this.#tail = glob.slice(this.#head.length + 1);
  }

  /** Returns the part of a matching path that `*` stands for. */
  toName(path: string): string {
    return path.slice(this.#head.length, -this.#tail.length);
  }

  /**
   * Rejects only if the updates end. A document whose schema stalls gets an error and a `late` outcome. That happens
   * sooner if `isUrgent`, which gets the number of valid documents so far, returns true.
   */
  async validateAll(
    files: readonly ConfigFile[],
    isUrgent: (validCount: number) => boolean = () => false,
  ): Promise<Outcome<Value>[]> {
    const progress = new Progress(this.#clock, this.#nextTurn);
    const outcomes = new Map<ConfigFile, Outcome<Value>>();
    const results: { readonly file: ConfigFile; readonly late: Promise<Outcome<Value>> }[] = [];
    const running = new Set<ConfigFile>();
    let [chunkCount, chunkBytes, validCount] = [0, 0, 0];
    const hasSlot = (): boolean => running.size < runningMax;
    for (const file of files) {
      if (chunkCount === chunkDocumentsMax || chunkBytes >= chunkBytesMax) {
        [chunkCount, chunkBytes] = [0, 0];
        await this.#nextTurn();
        // Otherwise each iteration of the event loop would parse a part of every large document.
        await progress.waitUntilIdle();
      }
      if (!hasSlot() && !(await progress.waitUntil(hasSlot, () => limits.configStartStallMs)))
        running.clear();
      running.add(file);
      const late = this.#validate(file, progress.nextTurn).then((outcome) => {
        outcomes.set(file, outcome);
        running.delete(file);
        if ('value' in outcome) validCount++;
        progress.record();
        return outcome;
      });
      results.push({ file, late });
      chunkCount++;
      chunkBytes += file.body.length;
    }
    const getStallMs = (): number =>
      isUrgent(validCount) ? limits.configStartStallMs : limits.configValidationStallMs;
    await progress.waitUntil(() => outcomes.size === files.length, getStallMs);
    return results.map(({ file, late }) => {
      const outcome = outcomes.get(file);
      if (outcome !== undefined) return outcome;
      const error = new InvalidValueError([
        { path: file.path, message: describeStall(getStallMs()) },
      ]);
      return { name: this.toName(file.path), file, error, late };
    });
  }

  #validate(file: ConfigFile, nextTurn: NextTurn): Promise<Outcome<Value>> {
    return this.#toSource(file, nextTurn)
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

  #toSource({ path }: ConfigFile, nextTurn = this.#nextTurn): ConfigSource<Value> {
    return new ConfigSource(path, this.#schema, {
      nextTurn,
      isFile: () => Promise.resolve(true),
    });
  }
}
