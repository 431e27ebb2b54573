// Accepts the command lines that users of etcdctl and Consul would try, or names the equivalent.
import type { Command } from 'commander';
import { type CommandLine, type Dialect, helpOption, readCommandLine } from './command-line.ts';

/** Further names of options. Each applies in the commands that have the option. */
const aliases = new Map([
  ['endpoints', 'address'],
  ['http-addr', 'address'],
  ['R', 'recursive'],
  ['recurse', 'prefix'],
  ['rev', 'revision'],
  ['revision', 'rev'],
]);

export const toDialect = (program: Command): Dialect => ({
  globalOptions: [...program.options, helpOption],
  aliases,
});

/** Other tools' commands that take the same arguments as one of ours. */
const equivalents: Readonly<Record<string, string>> = {
  'alarm list': 'status',
  'catalog services': 'services',
  'endpoint health': 'status',
  'endpoint status': 'status',
  health: 'status',
  'kv delete': 'rm --force',
  'kv export': 'export --format consul --prefix',
  'kv get': 'cat',
  'kv import': 'import --nest',
  'kv put': 'put',
  'member list': 'members',
  'member promote': 'promote',
  'member remove': 'kick',
  'move-leader': 'transfer',
  version: '--version',
};

const backups =
  'to save the files, run "doozer export / >FILE"; for continuous backups, see "doozer backup --help"';
const undo = 'use "doozer undo --last", or "doozer undo /" to choose a change';
const permissions = 'use "doozer access add NAME --read GLOB --write GLOB"';

/** What to do instead of a command that has no exact equivalent. */
const commandAdvice: Readonly<Record<string, string>> = {
  acl: permissions,
  alarm: 'alarms clear themselves, and "doozer status" lists them',
  auth: permissions,
  compact: 'history is compacted automatically',
  compaction: 'history is compacted automatically',
  create: 'use "doozer put PATH VALUE --if-absent"',
  defrag: 'disk space is reclaimed automatically',
  delete: 'use "doozer rm PATH"',
  endpoint: 'use "doozer status"',
  kv: 'use "doozer put", "cat", "ls", "rm", "export" or "import"',
  leader:
    'use "doozer elect NAME" for the leader of an election, or "doozer status" for that of the cluster',
  list: 'use "doozer ls PATH"',
  member: 'use "doozer members", "promote" or "kick"',
  'member add':
    'a node adds itself when it starts with the address of a member; see "doozerd --help"',
  mkdir: 'a directory exists as soon as "doozer put" writes a file in it',
  operator: 'use "doozer members", "transfer" or "kick"',
  restore: `${undo}, or "doozerd restore" for a whole cluster`,
  revert: undo,
  role: permissions,
  rollback: undo,
  snapshot: backups,
  'snapshot restore':
    'use "doozer import / FILE" for an export, "doozer etcd import FILE" for a snapshot of etcd, or "doozerd restore" for a backup',
  user: permissions,
};

const secret = 'add the secret to the address, as in "doozer:?ca=HOST:PORT&sk=SECRET"';
const condition = 'use "doozer put" or "doozer rm" with --if-revision REV';

/** What to use instead of an option that the command does not have. */
const optionAdvice: Readonly<Record<string, string>> = {
  at: 'to read an earlier state, use "doozer get --rev REV" or "doozer history PATH --at TIME"',
  cacert: 'set DOOZER_TLSCA',
  cas: condition,
  cert: 'set DOOZER_TLSCERT',
  cluster: '"doozer status" always covers the whole cluster',
  'count-only': 'pipe "doozer get --prefix PREFIX --keys-only" to "wc -l"',
  detailed: 'use --json',
  'from-key': 'select files with --prefix',
  key: 'set DOOZER_TLSKEY',
  keys: 'use "doozer ls PATH"',
  limit: 'pipe the output to "head"',
  'modify-index': condition,
  password: secret,
  prefix: 'it is an option of get, del and watch',
  'prev-kv': '"doozer history PATH" shows earlier values',
  token: secret,
  user: secret,
  w: 'use --json',
  'write-out': 'use --json',
};

const lookUp = (table: Readonly<Record<string, string>>, key: string): string | null =>
  Object.hasOwn(table, key) ? (table[key] ?? null) : null;

export const adviseOnCommand = ([name = '', action = '']: readonly string[]): string | null =>
  lookUp(commandAdvice, `${name} ${action}`) ?? lookUp(commandAdvice, name);

export const adviseOnOption = (name: string): string | null => lookUp(optionAdvice, name);

/** Turns the -prefix of `kv import` into the directory argument of `import`. */
function toImportArguments(words: readonly string[]): string[] {
  const at = words.findIndex((word) => /^--?prefix(?:=|$)/.test(word));
  if (at < 0) return ['/', ...words];
  const inline = /=(.*)/s.exec(words[at] ?? '')?.[1];
  const directory = inline ?? words[at + 1] ?? '';
  return [directory, ...words.toSpliced(at, inline === undefined ? 2 : 1)];
}

/** Reads `words`, after replacing another tool's command with ours. */
export function translateCommandLine(program: Command, words: readonly string[]): CommandLine {
  const dialect = toDialect(program);
  const line = readCommandLine(program, words, dialect);
  if (line.command !== program) return line;
  const positionals = words.slice(line.end);
  const length = lookUp(equivalents, positionals.slice(0, 2).join(' ')) === null ? 1 : 2;
  const [foreign, later] = [positionals.slice(0, length).join(' '), positionals.slice(length)];
  let ours = lookUp(equivalents, foreign);
  if (ours === null) return line;
  if (later.some((word) => /^--?recurse(?:=true)?$/.test(word))) {
    ours = { 'kv get': 'get', 'kv delete': 'del' }[foreign] ?? ours;
  }
  // Consul has no --format, so with it the command is our own export.
  if (foreign === 'kv export' && words.some((word) => /^--?format(?:=|$)/.test(word)))
    ours = 'export';
  const own = foreign === 'kv import' ? toImportArguments(later) : later;
  const replaced = [...words.slice(0, line.end), ...ours.split(' '), ...own];
  const translated = readCommandLine(program, replaced, dialect);
  if (!foreign.startsWith('kv ')) return translated;
  // Consul's keys have no leading slash, and a missing prefix selects all keys.
  const [key = foreign === 'kv export' || ours === 'get' ? '/' : undefined, ...others] =
    translated.args;
  if (key === undefined) return translated;
  return { ...translated, args: [key.replace(/^(?=[^/])/, '/'), ...others] };
}
