// Copies the checkout under test, with a link to its packages, so that an edit or a rebuild cannot
// affect a running benchmark.
import { cpSync, existsSync, symlinkSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { top } from '../lib/files.mjs';

const parts = ['src', 'bin', 'dist/lib', 'package.json'];

/**
 * @param folder A built checkout or its dist directory. If it has no `node_modules`, this checkout's
 * are used.
 * @returns The build's name, and the paths of the copy and of its doozerd.
 */
export function copyBuild(scratch, folder, name) {
  const given = resolve(folder);
  const original = basename(given) === 'dist' ? dirname(given) : given;
  const missing = parts.find((part) => !existsSync(join(original, part)));
  if (missing !== undefined)
    throw new Error(`"${folder}" is not a built checkout: it has no ${missing}`);
  const checkout = join(scratch, `stand-${name}`);
  for (const part of parts) cpSync(join(original, part), join(checkout, part), { recursive: true });
  const packages = [original, top].map((root) => join(root, 'node_modules')).find(existsSync);
  symlinkSync(packages, join(checkout, 'node_modules'));
  return { name, checkout, doozerd: join(checkout, 'bin', 'doozerd.js') };
}
