// Reads whole files and past versions from the node.
/** @import { EncodedFile, FilePage } from '../route-types.ts' */
import { getJson, RequestError } from './api.js';
import { decodeBody, formatSize } from './format.js';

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
/** The paths and values of a directory that the page holds in memory, for an export or a rename. */
const directoryBytesMax = 32 * 1024 * 1024;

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

/** Overestimates by up to two bytes. @param {{ bodyBase64: string }} file */
export const getBodyBytes = ({ bodyBase64 }) => (bodyBase64.length / 4) * 3;

/** Reads all files below a directory, at one revision. @param {string} path */
export async function readDirectory(path) {
  /** @type {EncodedFile[]} */
  const files = [];
  const query = new URLSearchParams({ path });
  for (let bytes = 0; bytes <= directoryBytesMax; ) {
    /** @type {FilePage} */
    const page = await getJson(`/$directory?${query}`);
    files.push(...page.files);
    if (page.next === null) return { revision: page.revision, files };
    for (const file of page.files) bytes += file.path.length + getBodyBytes(file);
    query.set('revision', String(page.revision));
    query.set('after', page.next);
  }
  const reason = `${path} has more than ${formatSize(directoryBytesMax)}; choose a subdirectory, or use "doozer export"`;
  throw new RequestError('rejected', reason);
}
