import { parseOptionalDuration } from '../../kit/arguments/durations.ts';
import type { Action } from '../subcommand.ts';
import { describeThisProcess, resolveHoldDirectory, runWithHold } from './hold.ts';

/** The default `--timeout` with `--try`. */
const tryTimeoutMs = 30_000;

type LockOptions = { readonly try?: boolean; readonly minHold?: string };

export const lock: Action<LockOptions> = (context, [name = '', ...words]) => {
  const directory = resolveHoldDirectory(name, '/lock');
  const minHoldMs = parseOptionalDuration(context.options.minHold, '--min-hold', { minMs: 0 }) ?? 0;
  // A cron job must not start hours late, when an outage ends.
  const timeoutMs = context.timeoutMs || (context.options.try ? tryTimeoutMs : 0);
  return runWithHold({ ...context, timeoutMs }, words, {
    subcommand: 'lock',
    lockDescription: `lock "${directory}"`,
    envPrefix: 'DOOZER_LOCK',
    acquire: (client, options) =>
      client[context.options.try ? 'tryLock' : 'lock'](directory, {
        ...options,
        body: describeThisProcess(),
      }),
    isTry: context.options.try === true,
    release: (held) => held.release(),
    minHoldMs,
  });
};
