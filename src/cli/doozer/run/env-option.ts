// Implements `--env`, which sets variables for the program but not for its supervisor.
import { truncateForMessage } from '../../../base/index.ts';
import type { CommandContext } from '../subcommand.ts';
import type { RunContext } from './options.ts';
import { runUsageError } from './usage-error.ts';

/** The supervisor identifies and fences the program through these. */
const reservedName = /^DOOZER_(?:RUN_|LOCK_|ALIVE$)/;

/** @throws CliError */
export function parseEnvOption({ options }: Pick<RunContext, 'options'>): Record<string, string> {
  const entries = options.env.map((text) => {
    const [, name, value = ''] = /^([\w.-]+)=(.*)$/s.exec(text) ?? [];
    if (name === undefined) {
      // The rest may be a secret.
      const shown = truncateForMessage(text.replace(/([^\w./-]).+/s, '$1...'));
      const advice = text.startsWith('/')
        ? 'for a directory in the cluster, use --env-from'
        : 'as in --env NODE_ENV=production';
      throw runUsageError(`--env ${JSON.stringify(shown)}: expected NAME=VALUE; ${advice}`);
    }
    if (reservedName.test(name))
      throw runUsageError(`--env ${name}: the supervisor sets this variable`);
    return [name, value];
  });
  return Object.fromEntries(entries);
}

/** Warns if `NODE_OPTIONS` has made this process open a debugger port or load the program's code. */
export function warnAboutNodeOptions({
  printNotice,
  terminal,
}: Pick<CommandContext, 'printNotice' | 'terminal'>): void {
  const [, option] =
    /(?:^|\s)"?(--inspect(?:[-_](?:brk|wait))?|-r|--require|--import|--(?:experimental[-_])?loader)(?=[\s="]|$)/.exec(
      terminal.env['NODE_OPTIONS'] ?? '',
    ) ?? [];
  if (option === undefined) return;
  printNotice(
    `doozer: warning: ${option} in NODE_OPTIONS also applies to the supervisor, which may take a port that the program needs; unset the variable, and pass it with --env NODE_OPTIONS=...`,
  );
}
