import { assert, concatBytes } from '../../base/index.ts';
import type { Disk } from '../../io/interfaces/index.ts';
import { Reader } from '../../protocol/index.ts';
import { readWrapped, writeWrapped } from './format/envelope.ts';
import { encodeText } from './format/fields.ts';
import { dataDirNames } from './format/layout.ts';
import { corruptError, decodeVerified } from './recovery/corrupt.ts';

/** Version 1: the seeds, joined by commas; the chosen one; and one that was a member. */
const format = { magic: 'dzr-vote', version: 1 };
const file = dataDirNames.seedVote;

/** An empty node's durable choice of the seed that may bootstrap its cluster. */
export class SeedVote {
  readonly #disk: Disk;
  readonly #seeds: string;
  #candidate = '';
  #seenMember = '';

  private constructor(disk: Disk, seeds: string) {
    this.#disk = disk;
    this.#seeds = seeds;
  }

  /** Ignores a vote among other seeds. @throws ERR_DISK_CORRUPT */
  static async open(disk: Disk, seeds: readonly string[]): Promise<SeedVote> {
    const vote = new SeedVote(disk, seeds.join());
    const body = await readWrapped(disk, file, format);
    if (body === null) return vote;
    if (typeof body === 'string')
      throw corruptError(
        { file, offset: 0, expected: 'the vote of a new node', found: body },
        'create the data directory again; it contains no data of a cluster yet',
      );
    const reader = new Reader(body, file);
    const stored = decodeVerified(file, () => ({
      seeds: reader.text(),
      candidate: reader.text(),
      seenMember: reader.text(),
    }));
    // The file may be only in the page cache.
    if (stored.seeds === vote.#seeds) await vote.#save(stored.candidate, stored.seenMember);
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
    await this.#save(candidate, this.#seenMember);
  }

  async #save(candidate: string, seenMember: string): Promise<void> {
    const body = concatBytes([this.#seeds, candidate, seenMember].map(encodeText));
    await writeWrapped(this.#disk, file, format, body);
    this.#candidate = candidate;
    this.#seenMember = seenMember;
  }
}
