import { isFlagOn, type ParsedFlags } from '../go-flags.ts';
import { runUsageError } from './usage-error.ts';

/** The options that apply only when starting a program. */
const startOptions = [
  ...[
    'advertise',
    'alive',
    'before-save',
    'check',
    'exclude',
    'from',
    'id',
    'keep',
    'length',
    'local',
  ],
  ...['load', 'meta', 'one', 'port', 'save', 'start', 'stop-signal', 'tag', 'unit', 'watchdog'],
];
/** The start options that apply only with a cluster. */
const clusterOptions = ['advertise', 'id', 'length', 'meta', 'tag'];

/** Determines the requested action from the flags. @throws CliError if the options conflict. */
export function parseRunAction(
  flags: Pick<ParsedFlags, 'given'>,
): 'start' | 'stop' | 'restart' | 'choose' | 'look' {
  const given = new Set(flags.given.flatMap(([name, value]) => (value === 'false' ? [] : [name])));
  const [order, other] = (['stop', 'restart'] as const).filter((name) => isFlagOn(flags, name));
  const start = startOptions.find((name) => given.has(name));
  if (other !== undefined) throw runUsageError('--stop and --restart cannot be combined');
  if (flags.given.some(([name]) => name === 'choose')) {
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
  if (isFlagOn(flags, 'local')) {
    if (isFlagOn(flags, 'one')) {
      throw runUsageError(
        '--one and --local cannot be combined: --one needs a cluster, and --local uses none',
      );
    }
    const stray = clusterOptions.find((name) => given.has(name));
    if (stray !== undefined) {
      throw runUsageError(`--${stray} needs a cluster, so it cannot be combined with --local`);
    }
  }
  return order ?? (start === undefined ? 'look' : 'start');
}
