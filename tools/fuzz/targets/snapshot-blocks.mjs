// Fuzzes the receiver of a snapshot in the block form.
import { crc32 } from 'node:zlib';
import { ensure, ensureEqual, unlessRejected } from '../check.mjs';
import { createDisk } from '../disk.mjs';
import { applyAll, entriesOf } from '../history.mjs';
import { load } from '../load.mjs';
import { concat, mutateBytes } from '../mutate.mjs';
import { chunksOf } from '../random.mjs';

const { IncomingBlocks, LocalSnapshot, toBlockSnapshot, ValueFiles, Values, valueDefaults } =
  await load('server/values/index');

const options = {
  ...valueDefaults,
  valueCacheBytes: 0,
  diskValueBytesMin: 1,
  valueFileBytesMin: 4,
};
const openValues = async () => new Values(await ValueFiles.open(createDisk(), options));
const nothing = async () => {};

async function createSeed() {
  const [values, chunks] = [await openValues(), []];
  const sink = { write: async (chunk) => void chunks.push(chunk), finish: nothing };
  await new LocalSnapshot(values, applyAll(entriesOf())).writeAll(sink);
  const local = concat(chunks);
  const read = async (at, length) => local.subarray(at, at + length);
  const source = await toBlockSnapshot({ sizeBytes: local.length, read }, values);
  return Buffer.from(await source.read(0, source.sizeBytes));
}

const seed = await createSeed();
const count = seed.readUInt32LE(1);
ensure(count > 1, 'the seed must have values');
/** The length of the head and of each block. */
const lengths = [9 + 12 * count];
for (let i = 0; i < count; i++) lengths.push(seed.readUInt32LE(9 + 12 * i + 8));

/** Overwrites a few bytes of the seed, and corrects the checksums. */
function generateSealed(random) {
  const bytes = Buffer.from(seed);
  for (let left = random.size(3); left > 0; left--)
    bytes[random.below(bytes.length)] = random.pick([0, 1, 0x80, 0xff, random.below(256)]);
  const headChecksum = crc32(bytes.subarray(0, lengths[0]));
  let at = 0;
  for (const length of lengths) {
    const checksum = crc32(bytes.subarray(at, at + length), at === 0 ? 0 : headChecksum);
    at = bytes.writeUInt32LE(checksum, at + length);
  }
  return bytes;
}

export const parsers = [
  {
    name: 'blocks',
    generate: (random) => (random.oneIn(4) ? mutateBytes(seed, random) : generateSealed(random)),
    async run(bytes, random) {
      const values = await openValues();
      const sink = { write: nothing, finish: nothing, abort: nothing };
      const incoming = new IncomingBlocks(values, bytes.length, sink);
      const state = await unlessRejected(['ERR_DISK_CORRUPT'], async () => {
        for (const chunk of chunksOf(bytes, random)) await incoming.push(chunk);
        return incoming.decoder.finish();
      });
      if (state !== null) return incoming.finish().then(() => true);
      await incoming.abort();
      ensureEqual([...values.files.disk.contents().keys()], [], 'a rejection must leave no files');
      return false;
    },
  },
];
