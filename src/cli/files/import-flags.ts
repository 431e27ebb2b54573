import type { Flag } from '../arguments/flags.ts';
import { forceFlag, messageFlag } from '../arguments/shared-flags.ts';

export const importFlags = [
  {
    name: 'format',
    valuePlaceholder: 'format',
    description:
      "json, yaml, toml, env or properties (default: by the file's name, or else its first line)",
  },
  {
    name: 'document',
    valuePlaceholder: 'number',
    description:
      'import this document of a YAML or properties file that has several, counting from 1',
  },
  {
    name: 'escape-keys',
    valuePlaceholder: null,
    description:
      'store each key as one name, with =XX for "/", "=" and the bytes that a name cannot contain',
  },
  {
    name: 'nest',
    valuePlaceholder: null,
    description: 'append the keys of a Consul export to <path> even if they all start with it',
  },
  {
    name: 'directory-value',
    valuePlaceholder: 'name',
    description:
      'if a key has both a value and keys below it, store the value in a file of this name in its directory',
  },
  {
    name: 'dry-run',
    valuePlaceholder: null,
    description: 'print the changes as a diff that hides likely secrets, and write nothing',
  },
  {
    name: 'prune',
    valuePlaceholder: null,
    description:
      'delete the files below <path> that are not in the input, unless they have a lease',
  },
  {
    name: 'merge',
    valuePlaceholder: null,
    description: 'delete nothing, not even the surplus items of a list',
  },
  {
    ...forceFlag,
    description:
      'write even if a running program rejects the result, or if the input may be misread',
  },
  {
    name: 'yes',
    aliases: ['y'],
    valuePlaceholder: null,
    description: 'do not ask for confirmation, and accept a suspicious path or input',
  },
  messageFlag,
] as const satisfies Flag[];
