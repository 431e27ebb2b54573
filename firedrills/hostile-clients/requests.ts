import type { Prng } from '../../src/base/index.ts';
import { encodeDoozerRequest } from '../../src/protocol/legacy/index.ts';

const verbs = [1, 2, 3, 5, 6, 7, 9, 14, 16, 20, 99, 0, 4, 8, 100, -1];
const paths = ['/', '/a', '/a/b', '/**', '/*', '/ctl/name', '', 'x', '/a b', '//', '/\u0000'];
const numbers = [0, 1, -1, -2, -3, 7, 100_000, 2 ** 31 - 1, -(2 ** 31), 2 ** 53 - 1];

/** If `damaged` is true, the frame may have a wrong length or fail to decode. */
export type HostileRequest = { readonly bytes: Uint8Array; readonly damaged: boolean };

/** Returns a well-formed request with arbitrary fields, or a malformed one. */
export function hostileRequest(random: Prng): HostileRequest {
  const pick = <T>(choices: readonly T[]): T => choices[random.below(choices.length)] as T;
  const maybe = <T>(value: T): T | null => (random.below(3) === 0 ? null : value);
  const number = () => (random.below(2) === 0 ? pick(numbers) : random.below(2 ** 31));
  if (random.below(8) === 0) return { bytes: noise(random), damaged: true };
  const frame = encodeDoozerRequest({
    tag: maybe(number() | 0),
    verb: maybe(pick(verbs)),
    path: maybe(pick(paths)),
    value: maybe(noise(random)),
    offset: maybe(number() | 0),
    rev: maybe(number()),
  });
  if (random.below(2) === 0) return { bytes: frame, damaged: false };
  for (let i = random.below(4); i >= 0; i--) frame[random.below(frame.length)] = random.below(256);
  // Restore the correct length, or the node would rarely parse the body.
  new DataView(frame.buffer, frame.byteOffset).setInt32(0, frame.length - 4);
  return { bytes: frame, damaged: true };
}

function noise(random: Prng): Uint8Array {
  const bytes = new Uint8Array(1 + random.below(64));
  for (let i = 0; i < bytes.length; i++) bytes[i] = random.below(256);
  return bytes;
}
