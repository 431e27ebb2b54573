import { assert, concatBytes } from '../../base/index.ts';
import type { Disk } from '../../io/interfaces/index.ts';
import { Reader } from '../../protocol/index.ts';
import { readWrapped, wrapInEnvelope } from './format/envelope.ts';
import { encodeText } from './format/fields.ts';
import { dataDirNames } from './format/layout.ts';
import { SmallFiles } from './monitor/small-files.ts';
import { corruptError, decodeVerified } from './recovery/corrupt.ts';

/** Version 1: the seeds, joined by commas; the chosen one; and one that was a member. */
const format = { magic: 'dzr-vote', version: 1 };
const file = dataDirNames.seedVote;

type StoredVote = {
  readonly seeds: string;
  readonly candidate: string;
  readonly seenMember: string;
};

/** @throws ERR_DISK_CORRUPT */
export async function readSeedVote(disk: Disk): Promise<StoredVote | null> {
  const body = await readWrapped(disk, file, format);
  if (body === null) return null;
  if (typeof body === 'string')
    throw corruptError(
      { file, offset: 0, expected: 'the vote of a new node', found: body },
      'create the data directory again; it contains no data of a cluster yet',
    );
  const reader = new Reader(body, file);
  return decodeVerified(file, () => ({
    seeds: reader.text(),
    candidate: reader.text(),
    seenMember: reader.text(),
  }));
}

/** An empty node's durable choice of the seed that may bootstrap its cluster. */
export class SeedVote {
  readonly #files: SmallFiles;
  readonly #seeds: string;
  #candidate = '';
  #seenMember = '';

  private constructor(files: SmallFiles, seeds: string) {
    this.#files = files;
    this.#seeds = seeds;
  }

  /** Ignores a vote among other seeds. @throws ERR_DISK_CORRUPT */
  static async open(
    disk: Disk,
    seeds: readonly string[],
    files = new SmallFiles(disk),
  ): Promise<SeedVote> {
    const vote = new SeedVote(files, seeds.join());
    const stored = await readSeedVote(disk);
    // The file may be only in the page cache.
    if (stored?.seeds === vote.#seeds) await vote.#save(stored.candidate, stored.seenMember);
    return vote;
  }

  /** Empty until a vote is durable. */
  get candidate(): string {
    return this.#candidate;
  }

  /** A seed that once reported that it belongs to a cluster, or an empty string. */
  get seenMember(): string {
    return this.#seenMember;
  }

  async recordMember(address: string): Promise<void> {
    if (this.#seenMember === '') await this.#save(this.#candidate, address);
  }

  async cast(candidate: string): Promise<void> {
    assert(this.#candidate === '', 'a seed must vote only once');
    await this.replace(candidate);
  }

  /** The caller must know that the earlier candidate can no longer use the vote. */
  async replace(candidate: string): Promise<void> {
    await this.#save(candidate, this.#seenMember);
  }

  async #save(candidate: string, seenMember: string): Promise<void> {
    const body = concatBytes([this.#seeds, candidate, seenMember].map(encodeText));
    await this.#files.write(file, wrapInEnvelope(format, body));
    this.#candidate = candidate;
    this.#seenMember = seenMember;
  }
}
