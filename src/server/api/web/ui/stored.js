// Reads whole files and past versions from the node.
import { getJson } from './api.js';
import { decodeBody } from './format.js';

/**
 * A version of a file. If the file does not exist, `bytes` is `null` and `revision` is 0.
 * @typedef {{ bytes: Uint8Array<ArrayBuffer> | null, revision: number, lease: number, by: string | null }} Version
 */

/**
 * The files below a path at `revision`. `count` is a lower bound if `isCapped`.
 * @typedef {{ revision: number, count: number, isCapped: boolean, paths: string[] }} Subtree
 */

/** The largest body that a cluster stores. */
export const valueBytesMax = 1024 * 1024;

/** @param {string | null} base64 */
export const fromBase64 = (base64) => (base64 === null ? null : decodeBody(atob(base64)));

/** @param {Uint8Array | null} a @param {Uint8Array | null} b */
export const isSameBody = (a, b) =>
  a === null || b === null ? a === b : a.length === b.length && a.every((byte, i) => byte === b[i]);

/**
 * @param {string} path
 * @returns {Promise<{ version: Version, below: Subtree }>}
 */
export async function readPath(path) {
  const { revision, file, below } = await getJson(`/$file?path=${encodeURIComponent(path)}`);
  const { body = null, changed = 0, lease = 0, by = null } = file ?? {};
  return {
    version: { bytes: fromBase64(body), revision: changed, lease, by },
    below: { revision, count: 0, isCapped: false, paths: [], ...below },
  };
}

/**
 * Returns a file's bodies before and after the change at a revision.
 * @param {number} revision
 */
export async function readChange(revision) {
  const { before, after } = await getJson(`/$change?revision=${revision}`);
  return { before: fromBase64(before), after: fromBase64(after) };
}
