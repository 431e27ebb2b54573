// The subject of `configs`: an entry for each document that matches a glob with one `*`.
import { errorMessage, formatCount, limits } from '../../base/index.ts';
import { ancestorPaths, compileGlob, type Glob, type Path } from '../../core/paths/index.ts';
import type { ConfigQuery, ConfigState, ConfigVerdict } from '../../protocol/native/index.ts';
import type { FollowedFiles } from '../data/index.ts';
import type { Context, ReportedSubject } from './follower.ts';
import type { LiveValues } from './live-values.ts';
import type { ConfigReader } from './reader.ts';
import { InvalidValueError, type Schema } from './schema.ts';
import type { ConfigFile } from './snapshot.ts';
import { ConfigSource, joinProblems } from './source.ts';
import type { Entry, EntryChanges, ParseEntry } from './subject.ts';
import { type Outcome, validateAll } from './validation.ts';

type DocumentReport = NonNullable<ConfigVerdict['documents']>[number];

export class Documents<Value> implements ReportedSubject<Value> {
  readonly glob: string;
  readonly isOwn = (): boolean => true;
  readonly requiredName = null;
  readonly cacheIntervalMs = limits.configCacheIntervalMs;
  readonly #context: Context;
  readonly #schema: Schema<Value>;
  /** `null` for an invalid glob, whose start fails. */
  readonly #matcher: Glob | null;

  constructor(context: Context, schema: Schema<Value>) {
    this.glob = context.path;
    this.#context = context;
    this.#schema = schema;
    this.#matcher = compileGlob(this.glob);
  }

  group(files: readonly ConfigFile[]): Entry[] {
    return files.map((file) => this.#toEntry(file));
  }

  listChanges({ changes }: FollowedFiles): EntryChanges {
    return new Map(
      changes.map(({ file, path }) => [this.#toName(path), file && this.#toEntry(file)]),
    );
  }

  readonly parse: ParseEntry<Value> = ({ files, path }, nextTurn) =>
    new ConfigSource(path, this.#schema).parse(files, { nextTurn }).catch((cause: unknown) => {
      if (cause instanceof InvalidValueError) throw cause;
      // An exception of the schema does not name its document, so it becomes the cause of an error that does.
      const error = new InvalidValueError([{ path, message: errorMessage(cause) }]);
      throw Object.assign(error, { cause });
    });

  describeErrors(errors: readonly Error[]): string {
    const issues = (errors as readonly InvalidValueError[]).flatMap((error) => error.issues);
    return `An invalid document of ${this.glob} keeps its last value, or is absent: ${new InvalidValueError(issues).message}`;
  }

  getState({ errors, revision }: LiveValues<Value>): ConfigState {
    const problem = errors.size === 0 ? null : formatCount(errors.size, 'invalid document');
    return { revision, isDocument: false, problem };
  }

  /** The verdict covers only the queried documents. */
  async respond(
    query: ConfigQuery,
    live: LiveValues<Value>,
    reader: ConfigReader,
  ): Promise<ConfigVerdict> {
    const files = query.files.map((file) => this.#context.prefix.strip(file));
    if (query.isOffer) return this.#judgeOffer(live, files, query.revision);
    const paths = files.map(({ path }) => path || '/');
    const [path] = paths;
    if (paths.length === 1 && path !== undefined && this.#matcher?.matches(path as Path)) {
      const name = this.#toName(path);
      await reader.narrowTo({ name, path }).catchUpForProbe(query);
      return this.#describeOne(live, path, live.outcomes.get(name));
    }
    await reader.catchUpForProbe(query);
    return this.#describeInvalid(live, new Set(paths));
  }

  async #judgeOffer(
    live: LiveValues<Value>,
    offered: ConfigQuery['files'],
    revision: number,
  ): Promise<ConfigVerdict> {
    const isStored = ({ path }: { readonly path: string }): boolean =>
      live.outcomes.has(this.#toName(path));
    const entries = this.group(
      offered.flatMap(({ body, path }) => (body ? [{ path, body, revision }] : [])),
    );
    const deletedCount = offered.filter((file) => file.body === null && isStored(file)).length;
    const excess = entries.filter((one) => !isStored(one)).slice(live.freeCount + deletedCount);
    const outcomes =
      excess.length > 0
        ? excess.map((entry) => ({ entry, error: live.toExcessError(entry.path) }))
        : await validateAll(this.#context, entries, this.parse);
    const [first] = offered;
    if (offered.length === 1 && first) return this.#describeOne(live, first.path, outcomes[0]);
    const lines = outcomes.flatMap((outcome) => {
      const path = this.#context.prefix.prepend(outcome.entry.path);
      return (this.#findProblem(outcome)?.split('\n') ?? []).map((line) => `${path}: ${line}`);
    });
    return { problem: lines.length === 0 ? null : joinProblems(lines, lines.length) };
  }

  async #describeOne(
    live: LiveValues<Value>,
    path: string,
    outcome: Outcome<Value> | undefined,
  ): Promise<ConfigVerdict> {
    const documents = [this.#toReport(live, path, null)];
    const problem = this.#findProblem(outcome);
    if (problem !== null || outcome === undefined) return { problem, documents };
    const source = new ConfigSource(path, this.#schema);
    const unread = await source.listUnread(outcome.entry.files, this.#context.nextTurn);
    return { problem, documents, unread };
  }

  /** Reports the invalid documents at or below the paths. */
  #describeInvalid(live: LiveValues<Value>, paths: ReadonlySet<string>): ConfigVerdict {
    const invalid = [...live.errors.keys()].sort().flatMap((name) => {
      const outcome = live.outcomes.get(name);
      const path = outcome?.entry.path as Path;
      return [path, ...ancestorPaths(path)].some((one) => paths.has(one))
        ? [{ outcome, path }]
        : [];
    });
    if (invalid.length === 0) return { problem: null };
    const documents = invalid
      .slice(0, limits.configListedDocumentsMax)
      .map(({ outcome, path }) => this.#toReport(live, path, this.#findProblem(outcome)));
    return { problem: formatCount(invalid.length, 'invalid document'), documents };
  }

  #findProblem(outcome: Outcome<Value> | undefined): string | null {
    if (outcome?.error === undefined) return null;
    const { files, path } = outcome.entry;
    return new ConfigSource(path, this.#schema).describeProblem(outcome.error, files);
  }

  #toReport(live: LiveValues<Value>, path: string, problem: string | null): DocumentReport {
    const revision = live.valid.get(this.#toName(path))?.revision ?? 0;
    return { path: this.#context.prefix.prepend(path), revision, problem };
  }

  #toEntry(file: ConfigFile): Entry {
    const { created, path, revision } = file;
    return { name: this.#toName(path), path, files: [file], revision, created };
  }

  /** Returns the part of a matching path that `*` stands for. */
  #toName(path: string): string {
    const start = this.glob.indexOf('*');
    return path.slice(start, start + 1 - this.glob.length);
  }
}
