import type { Path } from '../paths/index.ts';

/** A write, or a step of a walk, looks for one path in several tables. */
let lastPath: Path | null = null;
let lastHash = 0;

/** FNV-1a of 32 bits. */
export function hashOf(path: Path): number {
  if (path === lastPath) return lastHash;
  let hash = 0x811c9dc5;
  for (let i = 0; i < path.length; i++) hash = Math.imul(hash ^ path.charCodeAt(i), 0x01000193);
  lastPath = path;
  lastHash = hash ^ (hash >>> 15);
  return lastHash;
}

/** The same for a path in bytes. */
export function hashAt(bytes: Uint8Array, at: number, length: number): number {
  let hash = 0x811c9dc5;
  for (let i = at; i < at + length; i++) hash = Math.imul(hash ^ (bytes[i] ?? 0), 0x01000193);
  return hash ^ (hash >>> 15);
}
