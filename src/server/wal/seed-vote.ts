import { assert, concatBytes } from '../../base/index.ts';
import type { Disk } from '../../io/interfaces/index.ts';
import { Reader } from '../../protocol/index.ts';
import { readWrapped, wrapInEnvelope } from './format/envelope.ts';
import { encodeText } from './format/fields.ts';
import { dataDirNames } from './format/layout.ts';
import { SmallFiles } from './monitor/small-files.ts';
import { corruptError, decodeVerified } from './recovery/corrupt.ts';

/** Version 1: the seeds, joined by commas; the chosen one; one that was a member; and, optionally, this node. */
const format = { magic: 'dzr-vote', version: 1 };
const file = dataDirNames.seedVote;

type StoredVote = {
  readonly seeds: string;
  readonly candidate: string;
  readonly seenMember: string;
  readonly ownSeed: string;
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
    ownSeed: reader.remainingBytes > 0 ? reader.text() : '',
  }));
}

/** An empty node's durable choice of the seed that may bootstrap its cluster. */
export class SeedVote {
  readonly #files: SmallFiles;
  readonly #seeds: string;
  /** The last address in the list at which this directory has run, or an empty string. */
  readonly #ownSeed: string;
  #candidate = '';
  #seenMember = '';

  private constructor(files: SmallFiles, seeds: string, ownSeed: string) {
    this.#files = files;
    this.#ownSeed = ownSeed;
    this.#seeds = seeds;
  }

  /** Records `address` if it is a seed, and ignores a vote among other seeds. @throws ERR_DISK_CORRUPT */
  static async open(
    disk: Disk,
    seeds: readonly string[],
    address: string,
    files = new SmallFiles(disk),
  ): Promise<SeedVote> {
    const found = await readSeedVote(disk);
    const stored = found?.seeds === seeds.join() ? found : null;
    const ownSeed = seeds.find((seed) => seed === address.toLowerCase()) ?? stored?.ownSeed ?? '';
    const vote = new SeedVote(files, seeds.join(), ownSeed);
    // Even an unchanged file may be only in the page cache. A vote among other seeds stays in it, in
    // case the operator goes back to them.
    if (found === null || stored !== null)
      await vote.#save(stored?.candidate ?? '', stored?.seenMember ?? '');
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

  /** Returns the seed that this node was before it moved to `address`, or `null`. */
  getFormerSeed(address: string): string | null {
    return this.#ownSeed === '' || this.#ownSeed === address.toLowerCase() ? null : this.#ownSeed;
  }

  async recordMember(address: string): Promise<void> {
    if (this.#seenMember === '') await this.#save(this.#candidate, address);
  }

  async cast(candidate: string): Promise<void> {
    assert(this.#candidate === '', 'a seed must vote only once');
    await this.#save(candidate, this.#seenMember);
  }

  async #save(candidate: string, seenMember: string): Promise<void> {
    const body = concatBytes([this.#seeds, candidate, seenMember, this.#ownSeed].map(encodeText));
    await this.#files.write(file, wrapInEnvelope(format, body));
    this.#candidate = candidate;
    this.#seenMember = seenMember;
  }
}
