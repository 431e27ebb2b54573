import { listGivenOptions } from '../../kit/arguments/command-line.ts';
import type { RunContext } from './options.ts';
import { runUsageError } from './usage-error.ts';

/** The options that apply only when starting a program, besides those of the checks. */
const startOptions = [
  ...[
    'advertise',
    'before-save',
    'drain',
    'env',
    'env-allow',
    'env-from',
    'exclude',
    'from',
    'id',
    'keep',
    'length',
    'local',
  ],
  ...[
    'load',
    'meta',
    'one',
    'port',
    'save',
    'start',
    'stop-signal',
    'tag',
    'unit',
    'unit-secrets',
    'watchdog',
  ],
  'unsaved-wait',
];
/** The start options that apply only with a cluster. */
const clusterOptions = ['advertise', 'drain', 'id', 'length', 'meta', 'tag'];

/** The options that act on an existing run. */
const orders = ['stop', 'restart', 'logs', 'signal', 'forget'] as const;

/** Determines the requested action from the options. @throws CliError if the options conflict. */
export function parseRunAction(
  options: RunContext['options'],
): (typeof orders)[number] | 'start' | 'choose' | 'look' {
  const given = listGivenOptions(options);
  const [order, other] = orders.filter((name) => given.includes(name));
  const start = given.find((name) => startOptions.includes(name) || /^(?:check|alive)/.test(name));
  if (other !== undefined) throw runUsageError(`--${order} and --${other} cannot be combined`);
  if (options.follow && order !== 'logs') {
    throw runUsageError('--follow needs --logs, as in: doozer run --logs --follow web');
  }
  if (options.choose !== undefined) {
    const stray = order ?? start;
    if (stray === undefined) return 'choose';
    throw runUsageError(
      `--choose takes no --${stray}: use it while the run waits, as in: doozer run --choose newest shop`,
    );
  }
  if (order !== undefined && start !== undefined) {
    throw runUsageError(
      `--${order} takes no --${start}; to change the options, stop the run and start it again`,
    );
  }
  if (options.local) {
    if (options.one) {
      throw runUsageError(
        '--one and --local cannot be combined: --one needs a cluster, and --local uses none',
      );
    }
    const stray = clusterOptions.find((name) => given.includes(name));
    if (stray !== undefined) {
      throw runUsageError(`--${stray} needs a cluster, so it cannot be combined with --local`);
    }
  }
  return order ?? (start === undefined ? 'look' : 'start');
}
