import { limits } from '../../base/index.ts';
import {
  applyServiceChange,
  type Client,
  type Listing,
  toServiceFile,
  type WalkedFile,
} from '../../client/index.ts';
import type { Path } from '../../core/paths/index.ts';
import { isWeightPath, ServiceTable, TableReloads, weightFile } from '../../core/services/index.ts';
import { ignoreErrors } from '../errors.ts';
import { sleep } from '../sleep.ts';
import { toInstancesGlob } from './services.ts';

/** A table of services that a caller brings up to date at its own pace. */
export class ServiceFollower {
  readonly table = new ServiceTable();
  readonly #reloads = new TableReloads();
  readonly #client: Client;
  readonly #glob: string;
  readonly #weightRevisionByPath = new Map<string, number>();
  #revision: number | null = null;
  #hasLoaded = false;

  /** Follows all services, or only `service`. */
  constructor(client: Client, service?: string) {
    this.#client = client;
    this.#glob = toInstancesGlob(service);
  }

  /** Returns 0 if the instance has no weight file. */
  getWeightRevision(service: string, id: string): number {
    return this.#weightRevisionByPath.get(weightFile(service, id)) ?? 0;
  }

  /** Reads the changes since the last call in one batch, which costs the node less than a standing watch. */
  async update(nowMs: number): Promise<void> {
    const known = this.#revision;
    if (known === null) return this.#reload(nowMs);
    const to = await this.#client.revision();
    if (to > known) await this.#applyChanges(known, to, nowMs);
    if (this.#reloads.takeReload(this.table, nowMs)) await this.#reload(nowMs);
  }

  async #applyChanges(known: number, to: number, nowMs: number): Promise<void> {
    try {
      for await (const event of this.#client.watch(this.#glob, { from: known + 1, to })) {
        if (event.kind === 'nop') continue;
        applyServiceChange(this.table, event, nowMs);
        if (event.kind === 'set') this.#recordWeight(event);
        else this.#weightRevisionByPath.delete(event.path);
        this.#revision = event.revision;
      }
      this.#revision = to;
    } catch (error) {
      ignoreErrors('ERR_COMPACTED')(error);
      await this.#reload(nowMs);
    }
  }

  async #reload(nowMs: number): Promise<void> {
    const listing = this.#client.walk(this.#glob);
    const isEmpty = !this.#hasLoaded;
    this.#hasLoaded = true;
    const files = await (isEmpty ? this.#fill(listing) : listing.toArray());
    if (!isEmpty) applyServiceChange(this.table, { kind: 'all', files }, nowMs);
    this.#weightRevisionByPath.clear();
    for (const file of files) this.#recordWeight(file);
    this.#revision = listing.at;
  }

  /** Parses each page while the node prepares the next. */
  async #fill(listing: Listing<WalkedFile>): Promise<WalkedFile[]> {
    const files: WalkedFile[] = [];
    let parsedCount = 0;
    const parse = (): void => {
      for (const file of files.slice(parsedCount)) this.table.set(toServiceFile(file));
      parsedCount = files.length;
    };
    for (;;) {
      const isPageEnd = files.length - parsedCount >= limits.pageEntriesMax;
      const next = isPageEnd
        ? (await Promise.all([listing.next(), sleep(0).then(parse)]))[0]
        : await listing.next();
      if (next.done) break;
      files.push(next.value);
    }
    parse();
    return files;
  }

  #recordWeight({ path, revision }: { readonly path: string; readonly revision: number }): void {
    if (isWeightPath(path as Path)) this.#weightRevisionByPath.set(path, revision);
  }
}
