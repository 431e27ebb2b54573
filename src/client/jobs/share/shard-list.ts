// The shards that a job has now. The plan knows a named shard by the revision that created its file, so
// that long names do not enlarge it.
import { getErrorCode, limits, truncateForMessage } from '../../../base/index.ts';
import { isShardName, toShardName } from '../../../core/locks/index.ts';
import { type KnownFile, streamChanges } from '../../data/index.ts';
import type { Job } from './types.ts';

export class ShardList {
  readonly #job: Job;
  /** Both are in the order of the ids. */
  readonly #nameById = new Map<number, string>();
  readonly #idByName = new Map<string, number>();
  #revision = 0;
  #isOverLimit = false;

  constructor(job: Job) {
    this.#job = job;
    if (job.each === null) for (let id = 0; id < job.worker.count; id++) this.#add(String(id), id);
  }

  /** Beyond the limit, the oldest files have the shards. */
  get ids(): number[] {
    return this.#nameById.keys().take(limits.shardsMax).toArray();
  }

  nameOf(id: number): string | undefined {
    return this.#nameById.get(id);
  }

  has(name: string): boolean {
    return this.#idByName.has(name);
  }

  /** Returns true if the file of that shard may be on its way to this worker. */
  isAhead(id: number): boolean {
    return this.#job.each !== null && id > this.#revision;
  }

  /** Calls `onChange` with the names that have come or gone, first when all are known. */
  async follow(
    glob: string,
    signal: AbortSignal,
    onChange: (names: readonly string[]) => void,
  ): Promise<void> {
    const { client } = this.#job;
    for await (const changes of streamChanges(client, glob, { signal }, client.waitForOutageEnd)) {
      const names: string[] = [];
      for (const change of changes) {
        if (change.kind === 'all') {
          const files = await this.#identify(glob, change.files, change.revision ?? 0, signal);
          const earlier = new Set(this.#idByName.keys());
          this.#nameById.clear();
          this.#idByName.clear();
          for (const [path, id] of files) this.#add(toShardName(glob, path), id);
          for (const name of earlier.symmetricDifference(this.#idByName)) names.push(name);
        } else if (change.kind !== 'nop') {
          const name = toShardName(glob, change.path);
          const id = this.#idByName.get(name);
          if ((id !== undefined) === (change.kind === 'set')) continue;
          if (id === undefined) this.#add(name, change.revision);
          else if (this.#idByName.delete(name)) this.#nameById.delete(id);
          names.push(name);
        }
      }
      this.#revision = changes.at(-1)?.revision ?? 0;
      this.#checkLimit(glob);
      if (names.length > 0 || changes[0]?.kind === 'all') onChange(names);
    }
  }

  /** Returns each path with the revision that created it, the oldest first. */
  async #identify(
    glob: string,
    files: readonly KnownFile[],
    revision: number,
    signal: AbortSignal,
  ): Promise<[string, number][]> {
    const { client } = this.#job;
    if (files.length === 0) await this.#checkForDirectories(glob, signal);
    const found: [string, number][] = [];
    for (const file of files) {
      // An event does not say when its file was created.
      const known =
        'created' in file ? file : (await client.read(file.path, { revision, signal })).file;
      if (known !== null) found.push([file.path, known.created]);
    }
    return found.sort(([, a], [, b]) => a - b);
  }

  async #checkForDirectories(glob: string, signal: AbortSignal): Promise<void> {
    const below = this.#job.client.firstPage(`${glob}/**`, { signal });
    const { files } = await below.catch((error: unknown) => {
      if (getErrorCode(error) !== 'ERR_ACCESS_DENIED') throw error;
      return { files: [] };
    });
    if (files[0] === undefined) return;
    const advice = `name one file in each, such as "${glob}/${files[0].path.split('/').slice(glob.split('/').length).join('/')}"`;
    this.#job.runner.report({
      error: new Error(`"${glob}" matches only directories, which have no shard; ${advice}`),
    });
  }

  #add(name: string, id: number): void {
    if (isShardName(name)) {
      this.#nameById.set(id, name);
      this.#idByName.set(name, id);
      return;
    }
    const rule = `a name has 1 to ${limits.shardNameLengthMax} characters; rename the file`;
    this.#job.runner.report({
      error: new Error(`"${truncateForMessage(name)}" has no shard, because ${rule}`),
    });
  }

  #checkLimit(glob: string): void {
    const { size } = this.#nameById;
    const wasOverLimit = this.#isOverLimit;
    this.#isOverLimit = size > limits.shardsMax;
    if (wasOverLimit || !this.#isOverLimit) return;
    const text = `${size} files match "${glob}", but only the oldest ${limits.shardsMax} have a shard, which is the limit; divide the job. "doozer locks" lists the others`;
    this.#job.runner.report({ error: new RangeError(text) });
  }
}
