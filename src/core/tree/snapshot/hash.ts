import type { Path } from '../../paths/index.ts';

/**
 * Caches the last hash, because a write or a walk step looks up the same path in several tables.
 */
let lastPath: Path | null = null;
let lastHash = 0;

/** 32-bit FNV-1a. */
export function hashPath(path: Path): number {
  if (path === lastPath) return lastHash;
  let hash = 0x811c9dc5;
  for (let i = 0; i < path.length; i++) hash = Math.imul(hash ^ path.charCodeAt(i), 0x01000193);
  lastPath = path;
  lastHash = hash ^ (hash >>> 15);
  return lastHash;
}

/** Like `hashPath`, for a path stored as bytes. */
export function hashPathBytes(bytes: Uint8Array, at: number, length: number): number {
  let hash = 0x811c9dc5;
  for (let i = at; i < at + length; i++) hash = Math.imul(hash ^ (bytes[i] ?? 0), 0x01000193);
  return hash ^ (hash >>> 15);
}
