import type { Path } from '../paths/index.ts';

/** FNV-1a of 32 bits. */
export function hashOf(path: Path): number {
  let hash = 0x811c9dc5;
  for (let i = 0; i < path.length; i++) hash = Math.imul(hash ^ path.charCodeAt(i), 0x01000193);
  return hash ^ (hash >>> 15);
}

/** The same for a path in bytes. */
export function hashAt(bytes: Uint8Array, at: number, length: number): number {
  let hash = 0x811c9dc5;
  for (let i = at; i < at + length; i++) hash = Math.imul(hash ^ (bytes[i] ?? 0), 0x01000193);
  return hash ^ (hash >>> 15);
}
