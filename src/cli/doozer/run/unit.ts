import { userInfo } from 'node:os';
import { findSecrets } from '../../../core/secrets/index.ts';
import { maskArguments } from '../../kit/process/process-name.ts';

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

/** Variables that the unit gets from the shell, because systemd would not set them. */
const copiedVariables = [
  ...['PATH', 'XDG_STATE_HOME', 'DOOZER_URI', 'DOOZER_BOOT_URI'],
  ...['DOOZER_TLSCA', 'DOOZER_TLSCERT', 'DOOZER_TLSKEY'],
];
/** The time that doozer itself needs in addition to --stop-time. */
const spareSeconds = 10;

/** Removes `--unit` and `--unit-secrets` from the command line, leaving the program's own arguments unchanged. */
export function removeUnitFlag(words: readonly string[]): string[] {
  const end = words.indexOf('--');
  const isProgramArgument = (i: number): boolean => end >= 0 && i > end;
  return words.filter(
    (each, i) => isProgramArgument(i) || !/^--?unit(?:-secrets)?(?:=.*)?$/.test(each),
  );
}

/**
 * The directory must belong to root, because systemd reads the file as root. The run's user could
 * otherwise replace it with a link to the secrets of another service.
 */
export const secretsFile = (name: string): string => `/etc/doozer/run/${name}.env`;

const hasSecret = (text: string): boolean =>
  findSecrets('/', text).length > 0 || maskArguments([text])[0] !== text;

/** Returns true for each word that contains a likely secret, or is the value of an option such as `--password`. */
function markSecretWords(words: readonly string[]): boolean[] {
  const masked = maskArguments(words);
  return words.map((word, i) => {
    const previous = words[i - 1] ?? '';
    const isOptionValue = /^--?[\w.-]+$/.test(previous) && !word.startsWith('-');
    return (
      masked[i] !== word || hasSecret(word) || (isOptionValue && hasSecret(`${previous} ${word}`))
    );
  });
}

type Variable = readonly [name: string, value: string];

/** Every user can read a unit, so each secret variable or argument moves to the file of secrets. */
function separateSecrets({ commandLine, env }: Pick<SystemdUnitPlan, 'env' | 'commandLine'>) {
  const [variables, secrets]: [Variable[], Variable[]] = [[], []];
  for (const name of copiedVariables) {
    const value = env[name];
    // Without its empty DOOZER_URI, the program would select the default cluster.
    if (value === undefined || (value === '' && name !== 'DOOZER_URI')) continue;
    (hasSecret(value) ? secrets : variables).push([name, value]);
  }
  const isSecret = markSecretWords(commandLine);
  let argumentCount = 0;
  const words = commandLine.map((word, i) => {
    // systemd expands no variable in the path of the program.
    if (i === 0 || !isSecret[i]) return quoteForSystemd(word).replaceAll('$', () => '$$');
    const name = `DOOZER_UNIT_ARGUMENT_${++argumentCount}`;
    secrets.push([name, word]);
    // With braces, the value remains one argument.
    return `\${${name}}`;
  });
  return { variables, secrets, words };
}

/** Returns the contents of the unit's `EnvironmentFile=`, which are empty if it needs none. */
export const formatUnitSecrets = (plan: Pick<SystemdUnitPlan, 'env' | 'commandLine'>): string =>
  separateSecrets(plan)
    .secrets.map(([name, value]) => `${name}="${value.replace(/["\\`$]/g, '\\$&')}"\n`)
    .join('');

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
  const { secrets, variables, words } = separateSecrets({ commandLine, env });
  const settings = variables.map(
    ([key, value]) => `Environment=${quoteForSystemd(`${key}=${value}`)}`,
  );
  if (secrets.length > 0) {
    settings.push(
      '# Only root may read this file. The command that printed this unit prints it with --unit-secrets.',
      `EnvironmentFile=${secretsFile(name)}`,
    );
  }
  return `[Unit]
Description=${name}, kept alive by doozer run
Documentation=man:doozer(1)
Wants=network-online.target
After=network-online.target
StartLimitIntervalSec=0

[Service]
User=${user}
WorkingDirectory=${cwd.replaceAll('%', '%%')}
${settings.join('\n')}
Environment=DOOZER_RUN_UNIT=%n
SyslogIdentifier=%N
ExecStart=${words.join(' ')}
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
