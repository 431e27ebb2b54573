// The command line of `check`, `new-epoch` and `restore`, which can take their settings from the
// variables and the configuration file of the node.
import { formatShellCommand } from '../../base/index.ts';
import { tlsVariables } from '../../client/discovery/index.ts';
import type { TlsFiles, TlsTexts } from '../../io/interfaces/index.ts';
import { createIssuedTlsLoader, parseAuthority } from '../../io/tls/index.ts';
import { nodeOptions } from '../../server/daemon/config/index.ts';
import type { Flag } from '../arguments/flags.ts';
import { isFlagOn, lastGiven, type ParsedFlags } from '../arguments/flags.ts';
import { parseGnuFlags } from '../arguments/parse.ts';
import { CliError } from '../output/cli-error.ts';
import type { Terminal } from '../terminal.ts';
import { formatHelp } from './help.ts';
import { loadSettings } from './load-settings.ts';
import { checkDataDirectory } from './mistakes.ts';
import { configFlag, helpFlag, settingSpecs } from './names.ts';
import {
  describeSetting,
  type Setting,
  type Settings,
  settingValue,
  unusableOptionError,
} from './setting.ts';

export type CommandSpec = {
  readonly name: string;
  readonly usage: string;
  readonly description: string;
  readonly flags: readonly Flag[];
  /** The settings of the node that the command uses, besides the data directory. */
  readonly settingNames: readonly string[];
};

export type DoozerdCommandLine = {
  readonly dataDirectory: string;
  readonly flags: ParsedFlags;
  readonly settings: Settings;
};

/** The flags that all commands have. */
export const commandFlags: readonly Flag[] = [
  {
    name: 'data-dir',
    valuePlaceholder: 'dir',
    description: 'the data directory, instead of the argument DIR',
  },
  configFlag,
  helpFlag,
];

/** What a command needs to read the backup, and to ask other members whether they are running. */
export const recoverySettings = [
  'backup',
  'backup-key',
  'backup-secret',
  'secret',
  'peer-secret',
  'tls-authority',
  'tls-ca',
  'tls-cert',
  'tls-key',
];

export const recoveryFlags: readonly Flag[] = [
  { name: 'backup-key', valuePlaceholder: 'file', description: 'the key that encrypts the backup' },
  ...settingSpecs.filter(({ name }) => name === 'secret-file'),
  ...commandFlags,
];

export const commandUsageError = ({ usage }: CommandSpec, reason: string): CliError =>
  new CliError(`doozerd: ${reason}; usage: doozerd ${usage}`, 2);

/** Resolves with `null` if it printed the help. */
export async function parseCommand(
  spec: CommandSpec,
  words: readonly string[],
  terminal: Terminal,
): Promise<DoozerdCommandLine | null> {
  const flags = parseGnuFlags(words, spec.flags, 'anywhere');
  if (flags.kind === 'bad') throw commandUsageError(spec, flags.reason);
  if (isFlagOn(flags, 'help')) {
    await terminal.write(formatHelp(spec.usage, spec.description, spec.flags));
    return null;
  }
  const settings = await loadSettings(flags, terminal, ['data-dir', ...spec.settingNames]);
  const [argument, more] = flags.positionals;
  const extra = settings.get('data-dir')?.source === 'flag' ? argument : more;
  if (extra !== undefined) throw commandUsageError(spec, `unexpected argument "${extra}"`);
  const configured = settingValue(settings, 'data-dir');
  const dataDirectory = argument ?? (configured === 'none' ? null : configured);
  if (!dataDirectory) throw commandUsageError(spec, 'a directory is required');
  if (argument === undefined) checkDataDirectory(settings);
  return { dataDirectory, flags, settings };
}

/** Returns a shell command that repeats a command from any working directory. */
export function formatRepetition(
  spec: CommandSpec,
  flags: ParsedFlags,
  replacedValues: Readonly<Record<string, string>> = {},
): string {
  const options = spec.flags.flatMap(({ name, valuePlaceholder }) => {
    if (valuePlaceholder === null) return isFlagOn(flags, name) ? [`--${name}`] : [];
    const value = replacedValues[name] ?? lastGiven(flags, name);
    return value === null ? [] : [`--${name}`, value];
  });
  const command = formatShellCommand(['doozerd', spec.name, ...flags.positionals, ...options]);
  return `${formatShellCommand(['cd', process.cwd()])} && ${command}`;
}

/** The client's TLS variables take precedence over the node's own certificate. */
export async function probeCredentials(
  settings: Settings,
  { env }: Terminal,
): Promise<{ secret: string; tls: TlsFiles | (() => TlsTexts) | null }> {
  const secret = settingValue(settings, 'secret') ?? settingValue(settings, 'peer-secret') ?? '';
  const tls = tlsVariables(env);
  if (tls.caFile !== undefined) return { secret, tls };
  const [caFile, certFile, keyFile] = ['tls-ca', 'tls-cert', 'tls-key'].map((name) =>
    settingValue(settings, name),
  );
  const authority = settings.get('tls-authority');
  if (authority !== undefined) return { secret, tls: await issueCredentials(authority, caFile) };
  const own = {
    ...(caFile && { caFile }),
    ...(certFile && { certFile }),
    ...(keyFile && { keyFile }),
  };
  return { secret, tls: caFile || certFile ? own : null };
}

async function issueCredentials(
  setting: Setting,
  caFile: string | null | undefined,
): Promise<() => TlsTexts> {
  const optionName = describeSetting(setting);
  const parsed = parseAuthority(setting.values.at(-1) ?? '', Date.now());
  if (parsed.kind === 'invalid')
    throw unusableOptionError(`${optionName} cannot be used: ${parsed.reason}`);
  const issuer = {
    authority: parsed.authority,
    optionName,
    lifetimeMs: nodeOptions.tlsLifetimeMs.default,
    listHosts: () => ['localhost'],
    issue: (await import('../../io/x509/index.ts')).issueNodeCertificate,
  };
  return createIssuedTlsLoader(issuer, caFile ? { caFile } : {});
}
