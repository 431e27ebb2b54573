import { createHash } from 'node:crypto';
import { formatAccess } from '../../../../../src/protocol/index.ts';

export const sha256 = (text: string): string => createHash('sha256').update(text).digest('hex');

export type Patterns = { readonly read?: readonly string[]; readonly write?: readonly string[] };

/** Returns the contents of `/ctl/access/NAME` for an account with these globs and secrets. */
export const accessFile = ({ read = [], write = [] }: Patterns, ...secrets: string[]): string =>
  formatAccess({
    read,
    write,
    secrets: secrets.map((secret) => ({ salt: 'salt', sha256: sha256(`salt${secret}`) })),
  });
