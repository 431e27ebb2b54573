import { userInfo } from 'node:os';
import { maskArguments } from '../process/process-name.ts';

export type SystemdUnitPlan = {
  readonly name: string;
  /** The command line, starting with the absolute paths of Node and doozer. */
  readonly commandLine: readonly string[];
  readonly cwd: string;
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly stopTimeoutMs: number;
  /** Overrides the current user, for tests. */
  readonly user?: string;
};

/** Variables that are copied into the unit, because systemd would not set them. */
const copiedVariables = [
  ...['PATH', 'XDG_STATE_HOME', 'DOOZER_URI', 'DOOZER_BOOT_URI'],
  ...['DOOZER_TLSCA', 'DOOZER_TLSCERT', 'DOOZER_TLSKEY'],
];
/** The time that doozer itself needs in addition to --stop-time. */
const spareSeconds = 10;

/** Removes `--unit` from the command line, leaving the program's own arguments unchanged. */
export function removeUnitFlag(words: readonly string[]): string[] {
  const end = words.indexOf('--');
  const isProgramArgument = (i: number): boolean => end >= 0 && i > end;
  return words.filter((each, i) => isProgramArgument(i) || !/^--?unit(?:=.*)?$/.test(each));
}

/** Returns true if the unit would contain a secret. */
export const containsSecret = ({
  env,
  commandLine,
}: Pick<SystemdUnitPlan, 'env' | 'commandLine'>): boolean =>
  maskArguments(commandLine).some((word, i) => word !== commandLine[i]) ||
  copiedVariables.map((name) => env[name] ?? '').some((text) => /[?&;]sk=[^&;]/.test(text));

/**
 * Returns the store-related variables that are omitted from the unit, because most of them are
 * secrets.
 */
export const omittedVariables = ({ env }: Pick<SystemdUnitPlan, 'env'>): readonly string[] =>
  Object.keys(env).filter((name) => /^(?:AWS_|DOOZER_S3_|(?:HTTPS?|NO)_PROXY$)/i.test(name));

/**
 * Generates a systemd unit that runs the command at boot. It overrides systemd's defaults, which
 * would signal all processes at once, give up after five starts, and stop all processes when one is
 * killed for lack of memory.
 */
export function formatUnit({
  cwd,
  env,
  commandLine,
  name,
  stopTimeoutMs,
  user = userInfo().username,
}: SystemdUnitPlan): string {
  const variables = copiedVariables.flatMap((key) => {
    const value = env[key];
    return value === undefined || value === ''
      ? []
      : [`Environment=${quoteForSystemd(`${key}=${value}`)}`];
  });
  return `[Unit]
Description=${name}, kept alive by doozer run
Documentation=man:doozer(1)
Wants=network-online.target
After=network-online.target
StartLimitIntervalSec=0

[Service]
User=${user}
WorkingDirectory=${cwd.replaceAll('%', '%%')}
${variables.join('\n')}
Environment=DOOZER_RUN_UNIT=%n
SyslogIdentifier=%N
ExecStart=${commandLine.map((each) => quoteForSystemd(each).replaceAll('$', () => '$$')).join(' ')}
KillMode=mixed
Restart=always
RestartSec=1
RestartPreventExitStatus=0 78
OOMPolicy=continue
TimeoutStopSec=${Math.ceil(stopTimeoutMs / 1000) + spareSeconds}

[Install]
WantedBy=multi-user.target
`;
}

/**
 * Quotes an argument for systemd, where "%" starts a specifier and quoted strings use C escapes.
 */
function quoteForSystemd(text: string): string {
  const plain = text.replaceAll('%', '%%');
  if (/^[\w@%+=:,./$-]+$/.test(plain)) return plain;
  const escaped = plain.replace(/["\\]|\p{Cc}/gu, (one) =>
    one === '"' || one === '\\'
      ? `\\${one}`
      : `\\x${one.charCodeAt(0).toString(16).padStart(2, '0')}`,
  );
  return `"${escaped}"`;
}
