// Responds to the probes about the documents of `configs`. Each verdict covers only the queried ones.
import { formatCount, limits } from '../../../base/index.ts';
import { ancestorPaths, compileGlob, type Glob, type Path } from '../../../core/paths/index.ts';
import type { ConfigQuery, ConfigVerdict } from '../../../protocol/native/index.ts';
import type { PathPrefix } from '../../data/index.ts';
import type { ConfigReader } from '../reader.ts';
import type { ConfigFile } from '../snapshot.ts';
import { joinProblems } from '../source.ts';
import type { DocumentSchema } from './document-schema.ts';
import type { LiveDocuments } from './live-documents.ts';

type ResponderDeps<Value> = {
  readonly prefix: PathPrefix;
  readonly schema: DocumentSchema<Value>;
  readonly live: LiveDocuments<Value>;
  /** Returns a reader of all documents, or only of the one at `path`. */
  readonly createReader: (path?: string) => ConfigReader;
};

export class DocumentsResponder<Value> {
  readonly #deps: ResponderDeps<Value>;
  /** `null` for an invalid glob, whose start fails. */
  readonly #glob: Glob | null;

  constructor(deps: ResponderDeps<Value>) {
    this.#deps = deps;
    this.#glob = compileGlob(deps.schema.glob);
  }

  respond(query: ConfigQuery): Promise<ConfigVerdict> {
    const files = query.files.map((file) => this.#deps.prefix.strip(file));
    if (query.isOffer) return this.#judgeOffer(files, query.revision);
    const paths = files.map(({ path }) => path || '/');
    const [only] = paths;
    return paths.length === 1 && only !== undefined && this.#glob?.matches(only as Path)
      ? this.#reportOne(only, query)
      : this.#reportMany(new Set(paths), query);
  }

  async #judgeOffer(offered: ConfigQuery['files'], revision: number): Promise<ConfigVerdict> {
    const { live, schema } = this.#deps;
    const isStored = ({ path }: { readonly path: string }): boolean =>
      live.storedFiles.has(schema.toName(path));
    const files = offered.flatMap(({ body, path }) => (body ? [{ path, body, revision }] : []));
    const deletedCount = offered.filter((file) => file.body === null && isStored(file)).length;
    const excess = files.filter((file) => !isStored(file)).slice(live.freeCount + deletedCount);
    const outcomes =
      excess.length > 0
        ? excess.map((file) => schema.reject(file, live.toExcessError(file.path)))
        : await schema.validateAll(files);
    const rejections = outcomes
      .filter((outcome) => 'error' in outcome)
      .map(({ error, file }) => ({ file, problem: schema.describeProblem(file, error) }));
    if (offered.length > 1) {
      const lines = rejections.flatMap(({ file, problem }) =>
        problem.split('\n').map((line) => `${this.#deps.prefix.prepend(file.path)}: ${line}`),
      );
      return { problem: lines.length === 0 ? null : joinProblems(lines, lines.length) };
    }
    const path = offered[0]?.path;
    return path === undefined
      ? { problem: null }
      : this.#describeOne(path, files[0], rejections[0]?.problem ?? null);
  }

  async #reportOne(path: string, query: ConfigQuery): Promise<ConfigVerdict> {
    const { createReader, live, schema } = this.#deps;
    await createReader(path).catchUpForProbe(query);
    const name = schema.toName(path);
    return this.#describeOne(path, live.storedFiles.get(name), this.#findProblem(name));
  }

  async #describeOne(
    path: string,
    file: ConfigFile | undefined,
    problem: string | null,
  ): Promise<ConfigVerdict> {
    const documents = [this.#toReport(path, null)];
    if (problem !== null || file === undefined) return { problem, documents };
    return { problem, documents, unread: await this.#deps.schema.listUnread(file) };
  }

  /** Reports the invalid documents at or below the paths. */
  async #reportMany(paths: ReadonlySet<string>, query: ConfigQuery): Promise<ConfigVerdict> {
    const { createReader, live } = this.#deps;
    await createReader().catchUpForProbe(query);
    const invalid = [...live.errors.keys()].sort().flatMap((name) => {
      const path = live.storedFiles.get(name)?.path as Path;
      return [path, ...ancestorPaths(path)].some((one) => paths.has(one)) ? [{ name, path }] : [];
    });
    if (invalid.length === 0) return { problem: null };
    const documents = invalid
      .slice(0, limits.configListedDocumentsMax)
      .map(({ name, path }) => this.#toReport(path, this.#findProblem(name)));
    return { problem: formatCount(invalid.length, 'invalid document'), documents };
  }

  #findProblem(name: string): string | null {
    const { live, schema } = this.#deps;
    const file = live.storedFiles.get(name);
    const error = live.errors.get(name);
    return file && error ? schema.describeProblem(file, error) : null;
  }

  #toReport(path: string, problem: string | null): NonNullable<ConfigVerdict['documents']>[number] {
    const { live, prefix, schema } = this.#deps;
    const revision = live.validFiles.get(schema.toName(path))?.revision ?? 0;
    return { path: prefix.prepend(path), revision, problem };
  }
}
