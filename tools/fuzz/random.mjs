import { load } from './load.mjs';

const { createPrng } = await load('base/prng');

/** Returns one of the independent random streams of a case. */
export function createRandom(seed, number, stream) {
  const { below } = createPrng(
    createPrng(seed).below(2 ** 32) + Math.imul(2 * number + stream, 0x2545f491),
  );
  return {
    below,
    oneIn: (count) => below(count) === 0,
    pick: (values) => values[below(values.length)],
    /** An integer from 1 to `max`, with every order of magnitude equally likely. */
    size: (max) => 1 + below(Math.min(max, 2 ** below(Math.ceil(Math.log2(max + 1)) + 1))),
  };
}

/** Splits bytes into chunks, as a socket might. */
export function chunksOf(bytes, random) {
  const chunks = [];
  for (let at = 0; at < bytes.length; at += chunks.at(-1).length) {
    chunks.push(bytes.subarray(at, at + random.size(bytes.length)));
  }
  return chunks;
}
