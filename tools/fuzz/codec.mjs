// Parsers that have an encoder. Their seeds are the golden messages that the protocol tests pin.
import { readdirSync, readFileSync } from 'node:fs';
import { ensureEqual, unlessRejected } from './check.mjs';
import { concat, mutateBytes, valueMutator } from './mutate.mjs';

const directory = new URL('../../test/scenarios/protocol/', import.meta.url);
const messages = readdirSync(directory)
  .sort()
  .flatMap((file) => [
    ...readFileSync(new URL(file, directory), 'utf8').matchAll(
      /^([a-z-]+)\n.+\n----\n([0-9a-f \n]+)$/gm,
    ),
  ]);

/** Returns the golden messages of the directives whose name matches. */
export const golden = (pattern) =>
  messages
    .filter(([, name]) => pattern.test(name))
    .map(([, , hex]) => concat([Buffer.from(hex.replaceAll(/\s/g, ''), 'hex')]));

/** Mutates a seed as bytes, or decodes it, mutates the value and encodes that. */
export function codecGenerator({ seeds, decode, encode }) {
  const values = seeds.map((bytes) => decode(bytes));
  const mutateValue = valueMutator(values);
  return (random) => {
    const at = random.below(seeds.length);
    if (random.oneIn(2)) return mutateBytes(seeds[at], random, { seeds });
    try {
      const bytes = concat([encode(mutateValue(values[at], random))]);
      return random.oneIn(8) ? mutateBytes(bytes, random, { seeds }) : bytes;
    } catch {
      // Encoders assert that their argument is valid.
      return seeds[at];
    }
  };
}

/**
 * Checks that `decode` fails only with ERR_BAD_FRAME or null, and that its result survives a round trip.
 * `canEncode` exempts values that are never sent, and `use` passes a value to the code that receives it.
 */
export const codec = ({ name, weight, seeds, decode, encode, canEncode = () => true, use }) => ({
  name,
  weight,
  generate: codecGenerator({ seeds, decode, encode }),
  run(bytes, random) {
    const value = unlessRejected(['ERR_BAD_FRAME'], () => decode(bytes));
    if (value === null) return false;
    if (canEncode(value) && hasStableText(value))
      ensureEqual(decode(concat([encode(value)])), value, 'round trip');
    use?.(value, random);
    return true;
  },
});

/**
 * Returns false if a string in the value is not meant to survive a round trip. Decoders drop a leading byte order
 * mark, and invalid UTF-8 becomes U+FFFD, whose three bytes may outgrow a length field.
 */
export function hasStableText(value) {
  if (typeof value === 'string') {
    return !value.startsWith('\ufeff') && (value.length < 10_000 || !value.includes('\ufffd'));
  }
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return true;
  return (value instanceof Map ? [...value.values()] : Object.values(value)).every(hasStableText);
}
