// Mutations of bytes, of strings, and of decoded values.

/** Large enough to expose quadratic work, and to overflow a 16-bit length. */
const inputBytesMax = 80 * 1024;

const edgeBytes = [0, 1, 2, 0x2f, 0x3f, 0x40, 0x7f, 0x80, 0xc0, 0xdc, 0xdd, 0xfe, 0xff];
const edgeNumbers = [0, 1, 2, 3, -1, -2, 127, 128, 255, 256, 1000, 65_535, 65_536].concat(
  [31, 32].flatMap((bits) => [2 ** bits - 1, 2 ** bits]),
  [2 ** 53 - 2, 2 ** 53 - 1, 1 - 2 ** 53],
);
const commonWords = [
  ...' \t\n\r\0"\'\\/%.,:;=*?-09a\u00a0\u00e9\u2028\ufeff\u201c\u{1f600}',
  ...['\r\n', '__proto__', 'constructor', 'toString', '9007199254740993', '1e999'],
];

export const encodeText = (text) => new TextEncoder().encode(text);

/**
 * Concatenates into a plain Uint8Array, because deep equality treats a Buffer as different from a
 * Uint8Array.
 */
export function concat(parts) {
  const joined = Buffer.concat(parts);
  return new Uint8Array(joined.buffer, joined.byteOffset, joined.length);
}

const splice = (bytes, at, count, inserted) =>
  concat([bytes.subarray(0, at), inserted, bytes.subarray(at + count)]);

function integerBytes(random) {
  const bytes = Buffer.alloc(8);
  bytes.writeBigInt64LE(BigInt(random.pick(edgeNumbers)));
  const part = bytes.subarray(0, random.pick([2, 4, 8]));
  return random.oneIn(3) ? part.reverse() : part;
}

function sliceOf(bytes, random) {
  const from = random.below(bytes.length + 1);
  return bytes.subarray(from, from + random.size(bytes.length + 1));
}

function mutateOnce(bytes, random, { seeds = [bytes], words = [] }) {
  const at = random.below(bytes.length + 1);
  const overwrite = (part) => splice(bytes, at, part.length, part);
  const word = () =>
    encodeText(random.pick(words.length > 0 && !random.oneIn(3) ? words : commonWords));
  if (random.oneIn(300)) {
    const unit = random.oneIn(2) ? word() : bytes.subarray(at, at + random.size(16));
    const length = unit.length * Math.floor(inputBytesMax / 1.1 / (unit.length || 1));
    return splice(bytes, at, 0, Buffer.alloc(length, unit.length > 0 ? unit : 0));
  }
  switch (random.below(words.length > 0 ? 16 : 11)) {
    case 0:
    case 1:
      return overwrite(Uint8Array.of(bytes[at] ^ (1 << random.below(8))));
    case 2:
      return overwrite(Uint8Array.of(bytes[at] + random.below(9) - 4));
    case 3:
      return overwrite(Uint8Array.of(random.pick(edgeBytes)));
    case 4:
      return overwrite(Uint8Array.of(random.below(256)));
    case 5:
      return overwrite(integerBytes(random));
    case 6:
      return splice(bytes, at, random.size(bytes.length + 1), new Uint8Array(0));
    case 7:
      return splice(bytes, at, 0, sliceOf(random.pick(seeds), random));
    case 8:
      return overwrite(sliceOf(random.pick(seeds), random));
    case 9:
      return overwrite(word());
    default:
      return splice(bytes, at, random.oneIn(2) ? 0 : random.size(8), word());
  }
}

/** Applies up to 8 mutations. `seeds` are spliced in, and `words` are the tokens of the format. */
export function mutateBytes(bytes, random, material = {}) {
  let result = bytes;
  for (let left = random.size(8); left > 0; left--) {
    result = mutateOnce(result, random, material).subarray(0, inputBytesMax);
  }
  return result;
}

export const mutateText = (text, random, material = {}) =>
  Buffer.from(mutateBytes(encodeText(text), random, material)).toString();

/** Returns a generator of mutations of the given strings. */
export function textGenerator(texts, words) {
  const seeds = texts.map(encodeText);
  return (random) => mutateText(random.pick(texts), random, { seeds, words });
}

const isContainer = (value) =>
  typeof value === 'object' && value !== null && !(value instanceof Uint8Array);

/** Lists every [container, key] in a value. The items of an array take the name of the array. */
function slotsOf(value, name = '', slots = []) {
  if (!isContainer(value)) return slots;
  for (const key of Object.keys(value)) {
    const slot = { container: value, key, name: Array.isArray(value) ? `${name}[]` : key };
    slots.push(slot);
    slotsOf(value[key], slot.name, slots);
  }
  return slots;
}

function copy(value) {
  if (!isContainer(value) || value instanceof Map) return value;
  if (Array.isArray(value)) return value.map(copy);
  return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, copy(item)]));
}

function mutateField(value, random, others) {
  if (random.oneIn(4)) return copy(random.pick(others));
  if (typeof value === 'boolean') return !value;
  if (typeof value === 'string') {
    if (random.oneIn(100)) return value.padEnd(70_000, 'a');
    return random.oneIn(20)
      ? random.pick(commonWords).repeat(3) + value
      : mutateText(value, random);
  }
  if (value instanceof Uint8Array) return mutateBytes(value, random);
  if (Array.isArray(value) && value.length > 0) {
    const repeats = random.oneIn(20) ? random.size(300) : random.below(3);
    const at = random.below(value.length);
    return value.toSpliced(at, 1, ...Array(repeats).fill(value[at]));
  }
  if (typeof value !== 'number' && value !== null) return copy(random.pick(others));
  return random.oneIn(2) ? random.pick(edgeNumbers) : (value ?? 0) + random.below(9) - 4;
}

/**
 * Returns a function that changes a few fields of a decoded value. Encoded again, the result has consistent lengths
 * and checksums, so it gets past the framing. A field may take any value that it has in `examples`.
 */
export function valueMutator(examples) {
  const valuesByName = new Map();
  for (const { container, key, name } of examples.flatMap((value) => slotsOf(value))) {
    if (!valuesByName.has(name)) valuesByName.set(name, []);
    valuesByName.get(name).push(container[key]);
  }
  return (value, random) => {
    const result = copy(value);
    const slots = slotsOf(result).filter(({ key }) => key !== 'kind');
    for (let left = slots.length > 0 ? random.size(4) : 0; left > 0; left--) {
      const { container, key, name } = random.pick(slots);
      container[key] = mutateField(container[key], random, valuesByName.get(name) ?? [null]);
    }
    return result;
  };
}
