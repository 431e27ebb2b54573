import { assert, concatBytes } from '../../base/index.ts';
import type { Disk } from '../../io/interfaces/index.ts';
import { Reader } from '../../protocol/index.ts';
import { readWrapped, writeWrapped } from './format/envelope.ts';
import { encodeText } from './format/fields.ts';
import { dataDirNames } from './format/layout.ts';
import { corruptError, decodeVerified } from './recovery/corrupt.ts';

/** Version 1: the seeds, joined by commas, and the chosen one. */
const format = { magic: 'dzr-vote', version: 1 };
const file = dataDirNames.seedVote;

/** An empty node's durable choice of the seed that may bootstrap its cluster. */
export class SeedVote {
  readonly #disk: Disk;
  readonly #seeds: string;
  #candidate = '';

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
    const stored = decodeVerified(file, () => ({ seeds: reader.text(), candidate: reader.text() }));
    // The file may be only in the page cache.
    if (stored.seeds === vote.#seeds) await vote.cast(stored.candidate);
    return vote;
  }

  /** Empty until a vote is durable. */
  get candidate(): string {
    return this.#candidate;
  }

  async cast(candidate: string): Promise<void> {
    assert(this.#candidate === '', 'a seed must vote only once');
    const body = concatBytes([this.#seeds, candidate].map(encodeText));
    await writeWrapped(this.#disk, file, format, body);
    this.#candidate = candidate;
  }
}
