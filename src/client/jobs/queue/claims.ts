// Reads the jobs of a claim, and records how their attempts have ended.
import { getErrorCode, limits } from '../../../base/index.ts';
import { formatClaim, parseClaim, toGroupPrefix } from '../../../core/jobs/index.ts';
import { toQueuePath } from '../../../core/paths/index.ts';
import { del, type FileContent, type Operation, put, takeBatch, when } from '../../data/index.ts';
import { type Ending, type Room, toGroup } from './endings.ts';
import { type QueueSite, toBaseName } from './site.ts';

/** A claim as this process last saw it. */
export type KnownClaim = {
  readonly path: string;
  revision: number;
  jobs: readonly string[];
  isStarted: true | undefined;
};

export function toKnownClaim(
  file: Pick<FileContent, 'revision' | 'text'> & { readonly path: string },
): KnownClaim {
  const { isStarted, jobs } = parseClaim(file.text());
  return { path: file.path, revision: file.revision, jobs, isStarted };
}

/** Returns the files by name, without those that were deleted. A group's jobs are usually neighbours, and take one request. */
export async function readClaimedJobs(
  { client, path }: QueueSite,
  { jobs, revision: atLeast }: KnownClaim,
): Promise<Map<string, FileContent>> {
  const files = new Map<string, FileContent>();
  const toPath = (name: string): string => toQueuePath(path, 'ready', name);
  async function readOne(name: string): Promise<void> {
    const { file } = await client.read(toPath(name), { atLeast });
    if (file !== null) files.set(name, file);
  }
  async function readGroup([group, names]: [string, string[]]): Promise<void> {
    const [first = '', second] = names;
    if (second !== undefined) {
      const range = { after: toPath(toNameBefore(first)), limit: names.length, atLeast };
      for (const file of await client.walk(toPath(`${toGroupPrefix(group)}*`), range).toArray())
        files.set(toBaseName(file.path), file);
    }
    await Promise.all(names.filter((name) => !files.has(name)).map(readOne));
  }
  await Promise.all(Map.groupBy(jobs, toGroup).entries().map(readGroup));
  return files;
}

function toNameBefore(name: string): string {
  const digit = Number(name.at(-1));
  return name.slice(0, -1) + (digit > 0 ? `${digit - 1}~` : '');
}

type Entry = { readonly claim: KnownClaim; readonly name: string; readonly ending: Ending };

/**
 * Writes the ends of attempts, many in one transaction. Each transaction compares the revisions of the claims that it
 * changes, so it is safe to repeat, and a worker and the dispatcher never both end an attempt.
 */
export class Ledger {
  readonly #site: QueueSite;
  #entries: Entry[] = [];

  constructor(site: QueueSite) {
    this.#site = site;
  }

  get isEmpty(): boolean {
    return this.#entries.length === 0;
  }

  add(claim: KnownClaim, name: string, ending: Ending): void {
    this.#entries.push({ claim, name, ending });
  }

  /** Calls must not overlap. After an error, the next call continues. */
  async flush(): Promise<void> {
    for (let room: Room = 'error'; !this.isEmpty;) {
      try {
        await this.#writeBatch(room);
        room = 'error';
      } catch (error) {
        if (getErrorCode(error) !== 'ERR_QUOTA_EXCEEDED' || room === 'none') throw error;
        room = room === 'error' ? 'counts' : 'none';
      }
    }
  }

  async #writeBatch(room: Room): Promise<void> {
    const { client } = this.#site;
    const counted = new Set<KnownClaim>();
    const planned = new Map<Entry, Operation[]>();
    const batch = takeBatch(this.#entries.slice(0, limits.transactionOperationsMax), (entry) => {
      const { claim } = entry;
      const operations = entry.ending(room);
      planned.set(entry, operations);
      if (counted.has(claim)) return operations;
      counted.add(claim);
      // These stand for the compare and the update of the claim.
      return [...operations, when.exists(claim.path), put(claim.path, claim.jobs.join())];
    });
    const claims = [...new Set(batch.map(({ claim }) => claim))];
    const ended = new Set(batch.map(({ name }) => name));
    const toRemaining = ({ jobs }: KnownClaim): string[] => jobs.filter((name) => !ended.has(name));
    const updates = claims.map((claim) => {
      const jobs = toRemaining(claim);
      return jobs.length === 0 ? del(claim.path) : put(claim.path, formatClaim({ jobs }));
    });
    // The claims come last, so that the dispatcher knows what has become of a job when it frees its place.
    const operations = batch.flatMap((entry) => planned.get(entry) ?? []);
    const decision = await client.transact({
      compares: claims.map(({ path, revision }) => when.changed(path, '=', revision)),
      ifTrue: [...operations, ...updates],
    });
    if (decision.succeeded) {
      for (const [i, claim] of claims.entries()) {
        claim.jobs = toRemaining(claim);
        claim.revision = decision.results[operations.length + i]?.revision ?? 0;
      }
    } else await Promise.all(claims.map((claim) => reload(this.#site, claim)));
    this.#entries = this.#entries.filter(({ claim, name }) => claim.jobs.includes(name));
  }
}

async function reload({ client }: QueueSite, claim: KnownClaim): Promise<void> {
  const { file } = await client.read(claim.path);
  Object.assign(claim, parseClaim(file?.text() ?? ''), {
    revision: file?.revision ?? claim.revision,
  });
}

/** Records that the claim's suspect is about to start. Returns false if the claim has been taken away. */
export async function markStarted(site: QueueSite, claim: KnownClaim): Promise<boolean> {
  const { jobs, path, revision } = claim;
  const ifTrue = [put(path, formatClaim({ jobs, isStarted: true }))];
  const decision = await site.client.transact({
    compares: [when.changed(path, '=', revision)],
    ifTrue,
  });
  if (decision.succeeded) Object.assign(claim, { revision: decision.revision, isStarted: true });
  else await reload(site, claim);
  return claim.isStarted === true;
}
