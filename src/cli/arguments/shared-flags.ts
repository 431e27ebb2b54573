// Flags of `doozer` that more than one command uses. A flag of a single command is declared in that command's file.
// A command in which a flag means something else replaces the description.
import { findPurposeProblem, unstatedPurpose } from '../../base/index.ts';
import { CliError, status } from '../output/cli-error.ts';
import { parseDurationOption } from './durations.ts';
import type { Flag } from './flags.ts';
import { parseLeaseFlag, parseRevisionFlag } from './numbers.ts';

/** Flags that apply to every command. */
export const globalFlags = [
  {
    name: 'a',
    aliases: ['address', 'endpoints', 'http-addr'],
    valuePlaceholder: 'uri',
    description:
      'the cluster to use: HOST:PORT, http://HOST:PORT or https://HOST:PORT, a comma-separated list of them, or a URI such as "doozer:?ca=HOST:PORT&sk=SECRET"',
    shownDefault: '127.0.0.1:8046',
  },
  {
    name: 'b',
    aliases: ['boot'],
    valuePlaceholder: 'uri',
    description: 'the boot cluster, in which the "cn" of --address is looked up',
  },
  {
    name: 'json',
    valuePlaceholder: null,
    description: 'print results and errors as JSON, one value per line',
  },
  {
    name: 'h',
    aliases: ['help'],
    valuePlaceholder: null,
    description: 'print this help or, after a command, the help of that command',
  },
  { name: 'v', aliases: ['version'], valuePlaceholder: null, description: 'print the version' },
] as const satisfies Flag[];

export const revisionFlag = {
  name: 'r',
  aliases: ['revision', 'rev'],
  valuePlaceholder: 'rev',
  description: 'the revision to start from (default -1, the current one)',
  parse: parseRevisionFlag,
} as const satisfies Flag;

export const timeoutFlag = {
  name: 't',
  aliases: ['timeout'],
  valuePlaceholder: 'duration',
  description: 'give up waiting after this time, such as 300ms or 1m30s (default 0, no limit)',
  parse: parseDurationOption,
} as const satisfies Flag;

export const memberTimeoutFlag = {
  ...timeoutFlag,
  description: 'give up waiting after this time, such as 300ms or 1m30s (default 15s)',
} as const satisfies Flag;

export const lengthFlag = {
  name: 'length',
  valuePlaceholder: 'duration',
  description: 'how long the lease lasts without a keep-alive (default 15s)',
  parse: parseDurationOption,
} as const satisfies Flag;

export const graceFlag = {
  name: 'grace',
  valuePlaceholder: 'duration',
  description: 'how long the program has to exit before it is killed (default a third of --length)',
  parse: parseDurationOption,
} as const satisfies Flag;

export const leaseFlag = {
  name: 'lease',
  valuePlaceholder: 'id',
  description: 'attach the file to this lease, so that it is deleted when the lease ends',
  parse: parseLeaseFlag,
} as const satisfies Flag;

export const atFlag = {
  name: 'at',
  valuePlaceholder: 'when',
  description:
    'a time, such as "2026-12-01 10:00", a revision, or etcd:REVISION (default the latest state)',
} as const satisfies Flag;

export const backupKeyFlag = {
  name: 'backup-key',
  valuePlaceholder: 'file',
  description: 'the key that encrypts the backup',
} as const satisfies Flag;

export const advertiseFlag = {
  name: 'advertise',
  valuePlaceholder: 'host',
  description:
    'the address at which clients reach the instance, HOST or HOST:PORT (default its own address)',
} as const satisfies Flag;

export const idFlag = {
  name: 'id',
  valuePlaceholder: 'name',
  description: 'the id of the instance within its service (default derived from the address)',
} as const satisfies Flag;

export const tagFlag = {
  name: 'tag',
  valuePlaceholder: 'tag',
  isRepeatable: true,
  description: 'an instance tag, such as blue; may be repeated',
} as const satisfies Flag;

export const portFlag = {
  name: 'port',
  valuePlaceholder: 'name=port',
  isRepeatable: true,
  description: 'an additional named port, such as metrics=9090; may be repeated',
} as const satisfies Flag;

export const metaFlag = {
  name: 'meta',
  valuePlaceholder: 'name=text',
  isRepeatable: true,
  description: 'a property of the instance, such as zone=a; may be repeated',
} as const satisfies Flag;

export const adminFlag = {
  name: 'admin',
  valuePlaceholder: 'addr',
  description:
    "the gateway's admin address, for /services, /metrics, /livez, and /readyz, which returns 200 once the services are loaded (default 127.0.0.1:8047; a free port if that is in use)",
} as const satisfies Flag;

export const yesFlag = {
  name: 'yes',
  aliases: ['y'],
  valuePlaceholder: null,
  description: 'do not ask for confirmation',
} as const satisfies Flag;

export const messageFlag = {
  name: 'message',
  aliases: ['m'],
  valuePlaceholder: 'text',
  description: 'the reason for the change, which "doozer undo" and the web view show',
  parse: (text: string): string => {
    const message = text.trim();
    // An empty variable would otherwise make the next option, such as --dry-run, the message.
    const problem = /^--?[a-z][\w-]*(=|$)/i.test(message)
      ? 'it looks like an option, as when a variable is not set; put the text in quotes'
      : findPurposeProblem({ ...unstatedPurpose, message });
    if (problem === null) return message;
    throw new CliError(`doozer: invalid --message: ${problem}`, status.usage);
  },
} as const satisfies Flag;

export const forceFlag = {
  name: 'force',
  valuePlaceholder: null,
  description: 'proceed even if the cluster may lose its majority',
} as const satisfies Flag;

export const prefixFlag = {
  name: 'prefix',
  aliases: ['recurse'],
  valuePlaceholder: null,
  description:
    'select every file whose path starts with the argument; end it with a slash for one directory',
} as const satisfies Flag;
