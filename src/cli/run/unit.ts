import { userInfo } from 'node:os';

export type UnitPlan = {
  readonly name: string;
  /** The line as it was typed, with the programs behind its first words in full. */
  readonly line: readonly string[];
  readonly cwd: string;
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly stopMs: number;
  /** Other than the present user, for tests. */
  readonly user?: string;
};

/** What the program, or doozer, finds in a shell and would miss under systemd. */
const carried = [
  ...['PATH', 'XDG_STATE_HOME', 'DOOZER_URI', 'DOOZER_BOOT_URI'],
  ...['DOOZER_TLSCA', 'DOOZER_TLSCERT', 'DOOZER_TLSKEY'],
];
/** What doozer itself needs beyond the time for a stop. */
const spareSeconds = 10;

/** The line without the option that asks for a unit, which stands before the program's own. */
export function lineOfUnit(words: readonly string[]): string[] {
  const end = words.indexOf('--');
  const isOfProgram = (i: number): boolean => end >= 0 && i > end;
  return words.filter((each, i) => isOfProgram(i) || !/^--?unit(?:=.*)?$/.test(each));
}

/** Whether somebody who may read the unit would read a secret in it. */
export const holdsSecret = ({ env, line }: Pick<UnitPlan, 'env' | 'line'>): boolean =>
  [...line, ...carried.map((name) => env[name] ?? '')].some((text) => /[?&;]sk=[^&;]/.test(text));

/** Variables for a store that the unit does not have: most of them are secrets. */
export const leftOut = ({ env }: Pick<UnitPlan, 'env'>): readonly string[] =>
  Object.keys(env).filter((name) => /^(?:AWS_|DOOZER_S3_|(?:HTTPS?|NO)_PROXY$)/i.test(name));

/**
 * A unit of systemd that does the same after each start of the machine. systemd's own defaults would signal all processes at
 * once, give up after five starts, and end all when the kernel kills one for lack of memory.
 */
export function unitOf({
  cwd,
  env,
  line,
  name,
  stopMs,
  user = userInfo().username,
}: UnitPlan): string {
  const variables = carried.flatMap((key) => {
    const value = env[key];
    return value === undefined || value === '' ? [] : [`Environment=${word(`${key}=${value}`)}`];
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
ExecStart=${line.map((each) => word(each).replaceAll('$', () => '$$')).join(' ')}
KillMode=mixed
Restart=always
RestartSec=1
RestartPreventExitStatus=0 78
OOMPolicy=continue
TimeoutStopSec=${Math.ceil(stopMs / 1000) + spareSeconds}

[Install]
WantedBy=multi-user.target
`;
}

/** As systemd reads it back: "%" begins one of its own names, and quotes take escapes as C has them. */
function word(text: string): string {
  const plain = text.replaceAll('%', '%%');
  if (/^[\w@%+=:,./$-]+$/.test(plain)) return plain;
  const escaped = plain.replace(/["\\]|\p{Cc}/gu, (one) =>
    one === '"' || one === '\\'
      ? `\\${one}`
      : `\\x${one.charCodeAt(0).toString(16).padStart(2, '0')}`,
  );
  return `"${escaped}"`;
}
