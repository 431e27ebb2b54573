// A CRC-32 is the remainder of a polynomial division, stored with x^0 in the highest bit. Appending n
// bytes multiplies that remainder by x^(8n), and adds the checksum of those bytes.
const divisor = 0xedb88320;
const one = 1 << 31;

function multiply(a: number, b: number): number {
  let product = 0;
  for (let rest = a, term = b; rest !== 0; rest <<= 1) {
    product ^= term & (rest >> 31);
    term = (term >>> 1) ^ (divisor & -(term & 1));
  }
  return product;
}

/** At `256 * place + digit`, the factor that appends `digit * 256 ** place` bytes. */
let factors: Int32Array | null = null;

function computeFactors(): Int32Array {
  const table = new Int32Array(4 * 256);
  for (let place = 0, step = one >>> 8; place < 4; place++) {
    let factor = one;
    for (let digit = 0; digit < 256; digit++) {
      table[256 * place + digit] = factor;
      factor = multiply(factor, step);
    }
    step = factor;
  }
  return table;
}

/** Returns the checksum of two consecutive ranges from those of each, as a signed integer. */
export function combineChecksums(first: number, second: number, secondLength: number): number {
  factors ??= computeFactors();
  let shifted = first | 0;
  for (let rest = secondLength, at = 0; rest > 0; rest >>>= 8, at += 256)
    shifted = multiply(factors[at + (rest & 255)] as number, shifted);
  return shifted ^ second;
}
