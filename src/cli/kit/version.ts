import { readFileSync } from 'node:fs';

/** Reads the version from package.json. */
export function releaseVersion(): string {
  // A bundle in dist/lib is one level nearer to it than this file.
  const up = /\/kit\/version\.[jt]s$/.test(import.meta.url) ? '../../..' : '../..';
  const text = readFileSync(new URL(`${up}/package.json`, import.meta.url), 'utf8');
  return (JSON.parse(text) as { version: string }).version;
}
