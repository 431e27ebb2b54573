import { readFileSync } from 'node:fs';

/**
 * Reads the version from package.json, which is two directories above this file in both src and
 * dist.
 */
export function releaseVersion(): string {
  const text = readFileSync(new URL('../../package.json', import.meta.url), 'utf8');
  return (JSON.parse(text) as { version: string }).version;
}
