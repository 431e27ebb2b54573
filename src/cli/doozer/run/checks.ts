import type { RunPlan } from '../../../agent/supervisor/index.ts';
import { errorMessage, truncateForMessage } from '../../../base/index.ts';
import { followOwnAddress, parseHostPort } from '../../../io/system/index.ts';
import { parseOptionalDuration } from '../../kit/arguments/durations.ts';
import { parseChecks } from '../register/check-options.ts';
import type { RunContext } from './options.ts';
import { runDurationRule, runUsageError } from './usage-error.ts';

const defaultStartMs = 300_000;

/** Returns the program's main `--port`, ignoring the NAME=PORT values that are only registered. */
export const mainPort = (options: RunContext['options']): string | null =>
  options.port.findLast((port) => options.local || !port.includes('=')) ?? null;

/** Returns `--start`, or `null` if it was not given. @throws CliError */
export const givenStartMs = (options: RunContext['options']): number | null =>
  parseOptionalDuration(options.start, '--start', runDurationRule);

/**
 * Builds the health checks from `--port`, `--check`, `--alive`, `--watchdog` and `--start`. `address` is
 * the HOST:PORT of a registered program.
 *
 * @throws CliError
 */
export async function createChecks(
  options: RunContext['options'],
  address: string | null,
  cwd: string,
): Promise<Pick<RunPlan, 'watchHealth' | 'hangOptions' | 'port' | 'getCheckedHost'>> {
  const port = mainPort(options);
  const watchdogMs = parseOptionalDuration(options.watchdog, '--watchdog', runDurationRule);
  const startupTimeoutMs = givenStartMs(options) ?? defaultStartMs;
  if (port !== null && (!/^[0-9]{1,5}$/.test(port) || Number(port) < 1 || Number(port) > 65_535)) {
    throw runUsageError(
      `invalid --port ${truncateForMessage(port)}: expected a number from 1 to 65535, such as 8080`,
    );
  }
  const hangOptions = { livenessProbe: null, watchdogMs, startupTimeoutMs };
  if (
    port === null &&
    !Object.entries(options).some(([name, value]) => /^(?:check|alive)/.test(name) && String(value))
  ) {
    return { watchHealth: null, hangOptions, port: null };
  }
  const { alive, check } = await parseChecks(options, port === null ? 'none' : 'tcp', cwd).catch(
    (error: unknown) => {
      throw runUsageError(errorMessage(error));
    },
  );
  const stray = check?.needsPort ? '--check' : alive?.needsPort ? '--alive' : null;
  if (port === null && stray !== null) {
    throw runUsageError(`${stray} needs the program's port, such as --port 8080`);
  }
  // Imported lazily, because it is slow to load.
  const { monitorHealth } = await import('../../../agent/registration/index.ts');
  // Some programs listen on 127.0.0.1, others on ::1.
  const here = `localhost:${port}`;
  const getAddress = followOwnAddress(address ?? here);
  return {
    watchHealth:
      check &&
      ((report, verify, signal) => {
        const reportState = (state: string, reason?: string) =>
          report(state === 'passing' ? state : 'failing', reason);
        const probe = async () => {
          const at = getAddress();
          return verify(await check.probe(at, at, signal));
        };
        return monitorHealth(probe, reportState, signal, check.schedule);
      }),
    port: port === null ? null : Number(port),
    getCheckedHost: () => parseHostPort(getAddress()).host,
    hangOptions: {
      ...hangOptions,
      livenessProbe: alive && ((signal) => alive.probe(here, here, signal)),
      schedule: alive?.schedule,
    },
  };
}
