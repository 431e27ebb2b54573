// Implements `--env-from`: follows directories in the cluster and reports them as variables.
import type { VariableSource } from '../../agent/supervisor/index.ts';
import { limits, truncateForMessage } from '../../base/index.ts';
import type { Client } from '../../client/index.ts';
import { isClusterPath } from '../files/listing.ts';
import { allGiven, isFlagOn } from '../go-flags.ts';
import { describeThisProcess } from '../hold.ts';
import { parsePathArgument } from '../path-argument.ts';
import type { CommandContext } from '../subcommand.ts';
import { type EnvDirectory, isReservedName, toVariables } from './env-mapping.ts';
import { runUsageError } from './usage-error.ts';

/** Returns `null` without `--env-from`. @throws CliError, ERR_BAD_PATH */
export async function createVariableSource(
  context: CommandContext,
  name: string,
  stopMs: number,
): Promise<VariableSource | null> {
  const { flags } = context;
  const { allowed, paths } = parseEnvFlags(flags);
  if (paths.length === 0) return null;
  const options = await context.connectOptions();
  const { stayConnected } = await import('../../agent/registration/index.ts');
  const hasPeers = !isFlagOn(flags, 'local') && !isFlagOn(flags, 'one');
  let connected: Client | null = null;
  return {
    follow: (report, note, signal) => {
      let warned: ReadonlySet<string> = new Set();
      let last: Parameters<typeof report>[0] | null = null;
      const publish = (directories: readonly EnvDirectory[]): void => {
        const { state, warnings } = toVariables(directories, allowed);
        for (const line of warnings) if (!warned.has(line)) note(line);
        warned = new Set(warnings);
        last = state;
        report(state);
      };
      const work = (client: Client, over: AbortSignal): Promise<void> => {
        connected = client;
        return followDirectories(client, paths, publish, over).finally(() => {
          last = null;
        });
      };
      return stayConnected(options, signal, work, (failure) => {
        if (failure !== null) report(`cannot read ${paths.join(' and ')}: ${failure.message}`);
        else if (last !== null) report(last);
      });
    },
    lockRestart: async (signal) =>
      hasPeers && connected !== null ? lockRestart(connected, name, stopMs, signal) : () => {},
  };
}

function parseEnvFlags(flags: CommandContext['flags']) {
  const paths = allGiven(flags, 'env-from').map(parsePathArgument);
  const allowed = allGiven(flags, 'env-allow').flatMap((names) => names.split(','));
  const example = '--env-from /config/web';
  const tooWide = paths.find((path) => path === '/' || isClusterPath(path));
  if (tooWide !== undefined) {
    throw runUsageError(`--env-from ${tooWide}: use the program's own directory, as in ${example}`);
  }
  if (allowed.length > 0 && paths.length === 0) {
    throw runUsageError(`--env-allow needs --env-from, as in ${example}`);
  }
  const invalid = allowed.find((name) => isReservedName(name) || !/^[\w.-]+$/.test(name));
  if (invalid !== undefined) {
    throw runUsageError(
      `--env-allow "${truncateForMessage(invalid)}": expected the name of a variable that does not start with DOOZER_, such as NODE_OPTIONS`,
    );
  }
  return { paths, allowed };
}

/** Calls `publish` once all directories have been read, and then once for each burst of changes. */
async function followDirectories(
  client: Client,
  paths: readonly string[],
  publish: (directories: readonly EnvDirectory[]) => void,
  over: AbortSignal,
): Promise<void> {
  const failed = new AbortController();
  const signal = AbortSignal.any([over, failed.signal]);
  const directories: (EnvDirectory | null)[] = paths.map(() => null);
  let timer: NodeJS.Timeout | undefined;
  let burstAtMs: number | null = null;
  const flush = (): void => {
    burstAtMs = null;
    publish(directories.filter((one) => one !== null));
  };
  const follow = async (path: string, index: number): Promise<void> => {
    for await (const files of client.follow(`${path}/**`, { signal })) {
      const isFirst = directories.includes(null);
      directories[index] = { path, files };
      if (directories.includes(null)) continue;
      burstAtMs ??= performance.now();
      const leftMs = Math.max(0, burstAtMs + limits.runEnvDelayMsMax - performance.now());
      clearTimeout(timer);
      if (isFirst) flush();
      else timer = setTimeout(flush, Math.min(limits.runEnvQuietMs, leftMs));
    }
  };
  try {
    await Promise.all(paths.map(follow));
  } finally {
    failed.abort();
    clearTimeout(timer);
  }
}

/**
 * Takes the lock under which the instances of a service restart one at a time. It is released after
 * `stopMs` at the latest, so that an instance that never recovers does not block the others.
 */
async function lockRestart(client: Client, name: string, stopMs: number, signal: AbortSignal) {
  // Without the lock, for example for lack of permission, the instances restart together.
  const lock = await client
    .lock(`/run/${name}/env-restart`, { signal, body: describeThisProcess() })
    .catch(() => null);
  const unlock = (): void => {
    clearTimeout(timer);
    lock?.release().catch(() => undefined);
  };
  const timer = setTimeout(unlock, stopMs).unref();
  return unlock;
}
