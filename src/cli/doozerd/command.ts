// The command line of `check`, `new-epoch` and `restore`, which can take their settings from the
// variables and the configuration file of the node.
import type { Command } from 'commander';
import { formatShellCommand } from '../../base/index.ts';
import { tlsVariables } from '../../client/discovery/index.ts';
import type { TlsFiles, TlsTexts } from '../../io/interfaces/index.ts';
import { createIssuedTlsLoader, parseAuthority } from '../../io/tls/index.ts';
import { nodeOptions } from '../../server/daemon/config/index.ts';
import { type CommandLine, isSwitchOn, lastGiven } from '../kit/arguments/command-line.ts';
import { CliError } from '../kit/output/cli-error.ts';
import type { Terminal } from '../kit/terminal.ts';
import { loadSettings } from '../node-settings/load-settings.ts';
import { checkDataDirectory } from '../node-settings/mistakes.ts';
import {
  describeSetting,
  type Setting,
  type Settings,
  settingValue,
  unusableOptionError,
} from '../node-settings/setting.ts';

export type DoozerdContext<Options = unknown> = CommandLine & {
  readonly options: Options;
  readonly terminal: Terminal;
};

/** Resolves with the exit status. */
export type DoozerdAction<Options = unknown> = (
  context: DoozerdContext<Options>,
) => Promise<number>;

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

export const commandUsageError = (command: Command, reason: string): CliError =>
  new CliError(`doozerd: ${reason}; usage: doozerd ${command.name()} ${command.usage()}`, 2);

/** Returns the data directory, and those settings of the node that are named. @throws CliError */
export async function loadCommandSettings(
  { args: [argument, more], command, given, terminal }: DoozerdContext,
  names: readonly string[],
): Promise<{ readonly dataDirectory: string; readonly settings: Settings }> {
  const settings = await loadSettings(given, terminal, ['data-dir', ...names]);
  const extra = settings.get('data-dir')?.source === 'flag' ? argument : more;
  if (extra !== undefined) throw commandUsageError(command, `unexpected argument "${extra}"`);
  const configured = settingValue(settings, 'data-dir');
  const dataDirectory = argument ?? (configured === 'none' ? null : configured);
  if (!dataDirectory) throw commandUsageError(command, 'a directory is required');
  if (argument === undefined) checkDataDirectory(settings);
  return { dataDirectory, settings };
}

/** Returns a shell command that repeats a command from any working directory. */
export function formatRepetition(
  { args, command, given }: CommandLine,
  replacedValues: Readonly<Record<string, string>> = {},
): string {
  const options = command.options.flatMap((option) => {
    const name = option.name();
    if (!option.required) return isSwitchOn(given, name) ? [`--${name}`] : [];
    const value = replacedValues[name] ?? lastGiven(given, name);
    return value === undefined ? [] : [`--${name}`, value];
  });
  const words = formatShellCommand(['doozerd', command.name(), ...args, ...options]);
  return `${formatShellCommand(['cd', process.cwd()])} && ${words}`;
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
