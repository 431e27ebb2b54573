import { decodeAsciiRange } from '../../base/index.ts';

/**
 * The code length of each byte and of the end-of-string symbol (RFC 7541, appendix B). The code is
 * canonical, so the lengths determine it.
 */
const codeLengths = [
  13, 23, 28, 28, 28, 28, 28, 28, 28, 24, 30, 28, 28, 30, 28, 28, 28, 28, 28, 28, 28, 28, 30, 28,
  28, 28, 28, 28, 28, 28, 28, 28, 6, 10, 10, 12, 13, 6, 8, 11, 10, 10, 8, 11, 8, 6, 6, 6, 5, 5, 5,
  6, 6, 6, 6, 6, 6, 6, 7, 8, 15, 6, 12, 10, 13, 6, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7,
  7, 7, 7, 7, 7, 7, 8, 7, 8, 13, 19, 13, 14, 6, 15, 5, 6, 5, 6, 5, 6, 6, 6, 5, 7, 7, 6, 6, 6, 5, 6,
  7, 6, 5, 5, 6, 7, 7, 7, 7, 7, 15, 11, 14, 13, 28, 20, 22, 20, 20, 22, 22, 22, 23, 22, 23, 23, 23,
  23, 23, 24, 23, 24, 24, 22, 23, 24, 23, 23, 23, 23, 21, 22, 23, 22, 23, 23, 24, 22, 21, 20, 22,
  22, 23, 23, 21, 23, 22, 22, 24, 21, 22, 23, 23, 21, 21, 22, 21, 23, 22, 23, 23, 20, 22, 22, 22,
  23, 22, 22, 23, 26, 26, 20, 19, 22, 23, 22, 25, 26, 26, 26, 27, 27, 26, 24, 25, 19, 21, 26, 27,
  27, 26, 27, 24, 21, 21, 26, 26, 28, 27, 27, 27, 20, 24, 20, 21, 22, 21, 21, 23, 22, 22, 25, 25,
  24, 24, 26, 23, 26, 27, 26, 26, 27, 27, 27, 27, 27, 28, 27, 27, 27, 27, 27, 26, 30,
];
const endOfString = 256;
const codeLengthMin = 5;

/** The symbols in the order of their codes, and the number of codes of each length. */
const symbols = Uint16Array.from(codeLengths.keys()).sort(
  (a, b) => (codeLengths[a] ?? 0) - (codeLengths[b] ?? 0) || a - b,
);
const counts = new Uint8Array(31);
for (const length of codeLengths) counts[length] = (counts[length] ?? 0) + 1;

let scratch = new Uint8Array(0);

/** Decodes a Huffman-coded string as latin1. Returns `null` if the coding is invalid. */
export function decodeHuffman(bytes: Uint8Array, from: number, to: number): string | null {
  const sizeMax = Math.ceil(((to - from) * 8) / codeLengthMin);
  if (scratch.length < sizeMax) scratch = new Uint8Array(2 * sizeMax);
  let size = 0;
  // Of the current code: its bits so far, its rank among the codes that are at least that long,
  // and the number of shorter codes.
  let length = 0;
  let rank = 0;
  let shorter = 0;
  for (let at = from; at < to; at++) {
    const byte = bytes[at] ?? 0;
    for (let bit = 7; bit >= 0; bit--) {
      rank = (rank << 1) | ((byte >> bit) & 1);
      const count = counts[++length] ?? 0;
      if (rank >= count) {
        rank -= count;
        shorter += count;
        continue;
      }
      const symbol = symbols[shorter + rank] ?? endOfString;
      if (symbol === endOfString) return null;
      scratch[size++] = symbol;
      length = rank = shorter = 0;
    }
  }
  // The padding is at most seven bits, all set.
  const mask = (1 << length) - 1;
  if (length > 7 || ((bytes[to - 1] ?? 0) & mask) !== mask) return null;
  return decodeAsciiRange(scratch, 0, size);
}
