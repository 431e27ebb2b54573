// The subject of `config`: one required entry, which has a document or all files of a directory.
import { limits } from '../../base/index.ts';
import type { ConfigQuery, ConfigState, ConfigVerdict } from '../../protocol/native/index.ts';
import { warnEachTime } from '../common/index.ts';
import type { FollowedFiles } from '../data/index.ts';
import type { Context, ReportedSubject } from './follower.ts';
import type { LiveValues } from './live-values.ts';
import type { ConfigReader } from './reader.ts';
import type { Schema } from './schema.ts';
import { type ConfigFile, findRevision } from './snapshot.ts';
import { ConfigSource } from './source.ts';
import type { Entry, EntryChanges, ParseEntry } from './subject.ts';
import { validateAll } from './validation.ts';

export const singleName = '';

export class SingleConfig<Value> implements ReportedSubject<Value> {
  readonly glob: string;
  readonly isOwn: (file: { readonly path: string }) => boolean;
  readonly requiredName = singleName;
  readonly cacheIntervalMs = 0;
  readonly #context: Context;
  readonly #source: ConfigSource<Value>;
  /** True if the last files were a document, whose absence is then an error. `undefined` before the first files. */
  #wasDocument: boolean | undefined;
  #lastWarning = '';

  constructor(context: Context, schema: Schema<Value>) {
    const { client, closing, path } = context;
    // A local read is never older than the listing, and does not fail without a majority.
    const options = { local: true, signal: closing.signal, timeoutMs: limits.configCacheAfterMs };
    const isFile = (at: string): Promise<boolean> =>
      client.stat(at, options).then(
        (found) => found?.kind === 'file',
        () => false,
      );
    this.#context = context;
    this.#source = new ConfigSource(path, schema, isFile);
    this.glob = this.#source.glob;
    this.isOwn = this.#source.isOwn;
  }

  group(files: readonly ConfigFile[]): [Entry] {
    return [{ name: singleName, path: this.#context.path, files, revision: findRevision(files) }];
  }

  listChanges(followed: FollowedFiles): EntryChanges {
    const [entry] = this.group([...followed.values()].filter(this.isOwn));
    return new Map([[singleName, entry]]);
  }

  readonly parse: ParseEntry<Value> = ({ files }, nextTurn) => {
    const cached = this.#context.cache?.snapshot?.files;
    // A document that was deleted while the program was down is an error too.
    this.#wasDocument ??= this.#isDocument(cached ?? []);
    if (files !== cached) this.#wasDocument = this.#isDocument(files) ?? this.#wasDocument;
    const onWarning = (message: string): void => {
      if (message !== this.#lastWarning) warnEachTime(message);
      this.#lastWarning = message;
    };
    return this.#source.parse(files, { nextTurn, wasDocument: this.#wasDocument, onWarning });
  };

  describeErrors([error]: readonly Error[]): string {
    return `${this.#context.path} keeps its last value: ${error?.message}`;
  }

  getState({ outcomes, revision }: LiveValues<Value>): ConfigState {
    const last = outcomes.get(singleName);
    const problem = last?.error ? this.#source.describeProblem(last.error, last.entry.files) : null;
    return { revision, isDocument: this.#wasDocument === true, problem };
  }

  async respond(
    query: ConfigQuery,
    live: LiveValues<Value>,
    reader: ConfigReader,
  ): Promise<ConfigVerdict> {
    const { nextTurn, prefix } = this.#context;
    const { files, isOffer, revision } = query;
    const offered = files.map((file) => prefix.strip(file));
    const written = offered.flatMap(({ body, path }) =>
      body === null ? [] : [{ path, body, revision }],
    );
    // A file at the configuration's own path replaces everything, so the stored files do not matter.
    if (this.#isDocument(written)) return this.#judge(written);
    await reader.catchUpForProbe(query);
    const stored = live.outcomes.get(singleName)?.entry.files ?? [];
    if (!isOffer) {
      const { problem } = this.getState(live);
      if (problem !== null) return { problem };
      // The watch of a directory does not see a file that has taken its place.
      if (stored.length === 0) return this.#judge([]);
      return { problem, unread: await this.#source.listUnread(stored, nextTurn) };
    }
    const replaced = new Set(offered.map(({ path }) => path));
    return this.#judge([...stored.filter(({ path }) => !replaced.has(path)), ...written]);
  }

  /** Validates files that are not stored, and changes nothing. */
  async #judge(files: readonly ConfigFile[]): Promise<ConfigVerdict> {
    const source = this.#source;
    const [outcome] = await validateAll(this.#context, this.group(files), (_, nextTurn) =>
      source.parse(files, { nextTurn, wasDocument: this.#wasDocument }),
    );
    if (outcome?.error) return { problem: source.describeProblem(outcome.error, files) };
    return { problem: null, unread: await source.listUnread(files, this.#context.nextTurn) };
  }

  #isDocument(files: readonly ConfigFile[]): boolean | undefined {
    return files.length === 0 ? undefined : this.#source.findDocument(files) !== undefined;
  }
}
