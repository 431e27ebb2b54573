import { expect, test } from 'vitest';
import { concatBytes, createPrng, limits, readUint32LE } from '../../../src/base/index.ts';
import { IncomingBlocks, toBlockSnapshot } from '../../../src/server/values/index.ts';
import { StoreBench, toSource } from './support.ts';

/** Returns a store whose values are in another order than their keys, with dead ones between them. */
async function createSender(valueBytes = 100, valueFileBytesMin = 1000): Promise<StoreBench> {
  const { below } = createPrng(1);
  const bench = await StoreBench.create(1, {
    valueFileBytesMin,
    treeLimits: { valueBytesMax: 2 ** 16 },
  });
  for (let i = 0; i < 50; i++) {
    const name = below(5) === 0 ? `/etcd/${below(3)}=` : `/f/${below(60)}`;
    const bytesMin = Math.max(valueBytes, name.startsWith('/etcd') ? limits.diskValueBytesMin : 0);
    bench.set(name, String(i).padEnd(bytesMin + below(50), '.'));
  }
  await bench.done(bench.checkpoint());
  return bench;
}

async function encode(sender: StoreBench): Promise<Uint8Array> {
  const source = await toBlockSnapshot(toSource(sender.stored.bytes), sender.values);
  return sender.done(source.read(0, source.sizeBytes).finally(source.close));
}

/** Makes `bytes` the stored snapshot and the state of `receiver`. */
async function receive(receiver: StoreBench, sender: StoreBench, bytes, chunkBytes = 997) {
  const chunks = [];
  const incoming = new IncomingBlocks(receiver.values, bytes.length, {
    write: async (chunk) => void chunks.push(chunk),
    finish: async () => {
      receiver.stored = { bytes: concatBytes(chunks), modelState: sender.stored.modelState };
    },
    abort: async () => {},
  });
  try {
    for (let at = 0; at < bytes.length; at += chunkBytes)
      await incoming.push(bytes.subarray(at, at + chunkBytes));
    const state = incoming.decoder.finish();
    await incoming.finish();
    [receiver.tree.state, receiver.model.state] = [state, sender.stored.modelState];
  } catch (error) {
    await incoming.abort();
    throw error;
  }
}

async function createReceiver(seed = 2): Promise<StoreBench> {
  const bench = await StoreBench.create(seed);
  for (let i = 0; i < 25; i++) bench.set(`/own/${i}`, String(i).padEnd(100, '-'));
  await bench.done(bench.checkpoint());
  return bench;
}

test.each([
  ['many files', 100, 1000, 1],
  ['several blocks in a file', 30_000, 2 ** 20, 100_000],
])('a receiver that has value files gets the live values of %s', async (_, ...sizes) => {
  const [valueBytes, fileBytes, chunkBytes] = sizes;
  const [sender, receiver] = [await createSender(valueBytes, fileBytes), await createReceiver()];
  const [own, bytesBefore] = [receiver.file('/own/3'), receiver.values.files.bytes];
  await receiver.done(receive(receiver, sender, await encode(sender), chunkBytes));
  expect(await receiver.done(receiver.read(own))).toMatch(/^3-/);
  expect(receiver.values.files.bytes - bytesBefore).toBeLessThan(sender.values.files.bytes);
  expect(receiver.values.files.list().filter((it) => it.bytes > 2000 && !it.isSealed)).toEqual([]);
  receiver.powerCut();
  await receiver.restart();
  expect(await receiver.isIntact()).toBe(true);
});

test('a large snapshot arrives intact, and its records are spread between the values @slow', async () => {
  const options = { valueFileBytesMin: 2 ** 21, treeLimits: { valueBytesMax: 2 ** 16 } };
  const sender = await StoreBench.create(1, options);
  for (let i = 0; i < 100; i++) sender.set(`/large/${i}`, String(i).padEnd(50_000, '.'));
  for (let i = 0; i < 4000; i++) sender.set(`/small/${String(i).padStart(50, '0')}`, '');
  await sender.done(sender.checkpoint());
  const bytes = await encode(sender);
  const kinds = Array.from({ length: readUint32LE(bytes, 1) }, (_, i) =>
    readUint32LE(bytes, 9 + 12 * i) === 0 ? 'r' : 'v',
  );
  expect(kinds.join('')).toMatch(/^(rv{3,5}){4,}$/);
  const receiver = await createReceiver();
  await receiver.done(receive(receiver, sender, bytes, 100_000));
  expect(await receiver.isIntact()).toBe(true);
});

test('the sender reads its files in order, with one range for each extent', async () => {
  const sender = await createSender();
  const { files } = sender.values;
  const [read, numbers] = [files.readUnverified.bind(files), []];
  files.readUnverified = (reads) => {
    numbers.push(...reads.map(({ file }) => file.number));
    return read(reads);
  };
  await encode(sender);
  expect(numbers.length).toBeGreaterThan(3);
  expect(numbers).toEqual([...new Set(numbers)].sort((a, b) => a - b));
});

test('the sender reads the values singly if their extent is unreadable', async () => {
  const sender = await createSender();
  const expected = await encode(sender);
  const { files } = sender.values;
  const read = files.readUnverified.bind(files);
  files.readUnverified = async (reads) =>
    (await read(reads)).map((bytes) => (bytes.length > 310 ? null : bytes));
  expect(Buffer.compare(await encode(sender), expected)).toBe(0);
});

test('values for which the sender had no disk space go to the disk of the receiver', async () => {
  const [sender, receiver] = [await createSender(), await createReceiver()];
  sender.sim.capacityBytes = sender.sim.usedBytes;
  sender.set('/inline', 'x'.repeat(5000));
  await sender.pass(100);
  await sender.done(sender.checkpoint());
  expect(sender.file('/inline').source).toBeNull();
  await receiver.done(receive(receiver, sender, await encode(sender)));
  expect(receiver.file('/inline').isLoaded).toBe(false);
  await receiver.done(receiver.checkpoint());
  receiver.powerCut();
  await receiver.restart();
  expect(await receiver.isIntact()).toBe(true);
});

test('a damaged value is not sent, and starts a repair', async () => {
  const sender = await createSender();
  const { source, offset } = sender.file('/etcd/0=');
  sender.sim.directoryTree.find(source.path).flipBit(offset, 1);
  const damaged = [];
  sender.values.events = { onDamage: async (file) => void damaged.push(file) };
  await expect(encode(sender)).rejects.toMatchObject({ code: 'ERR_DISK_CORRUPT' });
  expect(damaged).toEqual([source]);
});

test('a changed bit or a full disk fails the transfer, which leaves no files', async () => {
  const [sender, receiver] = [await createSender(), await createReceiver()];
  const [bytes, paths, fileBytes] = [
    await encode(sender),
    receiver.paths(),
    receiver.values.files.bytes,
  ];
  const expectFailure = async (input, code) => {
    await expect(receiver.done(receive(receiver, sender, input))).rejects.toMatchObject({ code });
    expect([receiver.paths(), receiver.values.files.bytes]).toEqual([paths, fileBytes]);
  };
  for (let at = 1; at < bytes.length; at += 1 + (at >> 2))
    await expectFailure(bytes.with(at, bytes[at] ^ 1), 'ERR_DISK_CORRUPT');
  receiver.sim.capacityBytes = receiver.sim.usedBytes + 2000;
  await expectFailure(bytes, 'ERR_DISK_FAILED');
});

test('a transfer cannot continue with another layout of the same state', async () => {
  const streams = [];
  const sender = await StoreBench.create(1, { valueFileBytesMin: 4 });
  for (const name of ['/a', '/b']) sender.set(name, name.repeat(2));
  await sender.done(sender.checkpoint());
  streams.push(await encode(sender));
  for (const name of ['/b', '/a'])
    sender.values.move(sender.file(name), Buffer.from(name.repeat(2)));
  await sender.done(sender.values.flush());
  await sender.done(sender.writeSnapshot());
  streams.push(await encode(sender));
  expect(streams[0].length).toBe(streams[1].length);
  // The last two blocks have one value and a checksum each.
  const mixed = concatBytes([streams[0].subarray(0, -16), streams[1].subarray(-16)]);
  const receiver = await StoreBench.create();
  await expect(receiver.done(receive(receiver, sender, mixed))).rejects.toThrow(
    'checksum mismatch',
  );
});

test('a power cut during a transfer leaves the old or the new state', async () => {
  const sender = await createSender();
  const bytes = await encode(sender);
  for (let [ms, isOld] = [0, true]; isOld; ms += 8) {
    const receiver = await createReceiver(ms);
    const paths = receiver.paths();
    void receive(receiver, sender, bytes);
    await receiver.pass(ms);
    receiver.powerCut();
    await receiver.restart();
    expect(await receiver.isIntact()).toBe(true);
    isOld = receiver.file('/own/0') !== undefined;
    if (isOld) expect(receiver.paths()).toEqual(paths);
  }
});
