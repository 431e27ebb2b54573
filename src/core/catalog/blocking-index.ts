// An index consists of a counter and, in its low 32 bits, the hash of the result. The hash tells
// any server whether the client's copy is current. The counter continues from the client's index,
// so that each client sees increasing values although servers keep no state. The index stays below
// 2^53, which JavaScript clients can represent.
const hashRange = 2 ** 32;
const counterMax = 2 ** 21 - 1;

/** Returns the index of a result. It equals `previous`, the client's index, if nothing changed. */
export function toBlockingIndex(hash: number, previous: number): number {
  const counter = Math.floor(previous / hashRange);
  if (counter > 0 && previous % hashRange === hash) return previous;
  return ((counter % counterMax) + 1) * hashRange + hash;
}

export const initialHash = 0x811c9dc5;

/** Continues a 32-bit FNV-1a hash. */
export function hashBytes(initial: number, bytes: Uint8Array): number {
  let hash = initial;
  for (let i = 0; i < bytes.length; i++) hash = Math.imul(hash ^ (bytes[i] ?? 0), 0x01000193);
  return hash >>> 0;
}
