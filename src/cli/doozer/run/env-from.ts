// Implements `--env-from`: follows directories in the cluster and reports them as variables.
import { setTimeout as sleep } from 'node:timers/promises';
import type { VariableSource } from '../../../agent/supervisor/index.ts';
import { getErrorCode, limits, truncateForMessage } from '../../../base/index.ts';
import { type Client, walkTogether } from '../../../client/index.ts';
import { isClusterPath } from '../../../operations/files/listing.ts';
import { parsePathArgument } from '../../kit/arguments/path-argument.ts';
import { toVariableName } from '../formats/env-names.ts';
import { toText } from '../formats/format.ts';
import { describeThisProcess } from '../lock/hold.ts';
import type { RunContext } from './options.ts';
import { runUsageError } from './usage-error.ts';

/** Returns `null` without `--env-from`. @throws CliError, ERR_BAD_PATH */
export async function createVariableSource(
  context: RunContext,
  name: string,
): Promise<VariableSource | null> {
  const { allowed, paths } = parseEnvOptions(context.options);
  if (paths.length === 0) return null;
  const options = { ...(await context.connectOptions()), addHint: context.addHint };
  const { stayConnected } = await import('../../../agent/registration/index.ts');
  const hasPeers = !context.options.local && !context.options.one;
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
    lockRestart: async (signal) => (hasPeers ? lockRestart(() => connected, name, signal) : null),
  };
}

function parseEnvOptions(options: RunContext['options']) {
  const paths = options.envFrom.map(parsePathArgument);
  const allowed = options.envAllow.flatMap((names) => names.split(','));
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
  let flushCount = 0;
  const flush = (): void => {
    burstAtMs = null;
    if (paths.length === 1) return publish(directories.filter((one) => one !== null));
    // A transaction reaches the watches of its directories one after the other.
    const own = ++flushCount;
    const isLatest = (): boolean => own === flushCount && !signal.aborted;
    readAtOneRevision(client, paths, signal).then(
      (read) => isLatest() && publish(read),
      () => {
        // The watches and the caller report the reason.
        if (!isLatest()) return;
        clearTimeout(timer);
        timer = setTimeout(flush, limits.runEnvQuietMs);
      },
    );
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

async function readAtOneRevision(
  client: Client,
  paths: readonly string[],
  signal: AbortSignal,
): Promise<EnvDirectory[]> {
  const globs = paths.map((path) => `${path}/**`);
  const listings = await walkTogether(client, globs, { signal });
  return paths.map((path, i) => ({
    path,
    files: new Map(listings[i]?.map((file) => [file.path, file])),
  }));
}

/** Takes the lock under which the instances of a service restart one at a time. */
async function lockRestart(
  getClient: () => Client | null,
  name: string,
  signal: AbortSignal,
): Promise<(() => void) | null> {
  while (!signal.aborted) {
    try {
      const options = { signal, body: describeThisProcess() };
      const lock = await getClient()?.lock(`/run/${name}/env-restart`, options);
      if (lock) return () => void lock.release().catch(() => undefined);
    } catch (error) {
      // A run that may only read has no lock. After any other failure, a rollout may be halted.
      if (getErrorCode(error) === 'ERR_ACCESS_DENIED') break;
    }
    await sleep(limits.runEnvQuietMs, null, { signal }).catch(() => null);
  }
  return null;
}

// Converts the files of `--env-from` to environment variables.

/** A directory of `--env-from` and its files by absolute path. */
export type EnvDirectory = {
  readonly path: string;
  readonly files: ReadonlyMap<string, { readonly body: Uint8Array }>;
};

/**
 * Variables that make the loader, a shell or a common runtime execute other code or trust other
 * servers. No such list is complete.
 */
const protectedName = new RegExp(
  `^(?:${[
    'PATH|HOME|SHELL|IFS|CDPATH|PS4|SHELLOPTS|BASH.*|ZDOTDIR|TMPDIR|XDG_.*|EDITOR|VISUAL|PAGER',
    'LD_.*|DYLD_.*|GCONV_PATH|GLIBC_TUNABLES|LOCPATH|NLSPATH|HOSTALIASES',
    'NODE_(?:OPTIONS|PATH|EXTRA_CA_CERTS|TLS_REJECT_UNAUTHORIZED|COMPILE_CACHE)|NPM_CONFIG_.*|BUN_OPTIONS',
    'PYTHON(?:PATH|HOME|STARTUP|USERBASE|WARNINGS|BREAKPOINT|INSPECT|PLATLIBDIR|PYCACHEPREFIX)',
    'PERL(?:5OPT|5LIB|LIB|5DB)|RUBY(?:OPT|LIB)|GEM_(?:HOME|PATH)|BUNDLE_GEMFILE|LUA_.*|PHPRC|PHP_INI_SCAN_DIR',
    'CLASSPATH|JAVA_(?:HOME|OPTS|TOOL_OPTIONS)|_JAVA_OPTIONS|JDK_JAVA_OPTIONS',
    'DOTNET_STARTUP_HOOKS|CORECLR_.*|GIT_(?:SSH.*|CONFIG.*|EXEC_PATH|ASKPASS)',
    'OPENSSL_.*|SSL_CERT_(?:FILE|DIR)|(?:REQUESTS|CURL)_CA_BUNDLE|(?:HTTPS?|ALL)_PROXY',
  ].join('|')})$`,
  'i',
);

/** doozer's own variables locate the cluster and identify the program's processes. */
const isReservedName = (name: string): boolean => name.startsWith('DOOZER_');

/** Returns why a file cannot be a variable, or `null` if it can. */
function nameProblem(name: string, allowed: readonly string[]): string | null {
  if (isReservedName(name)) return 'names that start with DOOZER_ are reserved';
  if (!protectedName.test(name) || allowed.includes(name)) return null;
  return `it controls what the program runs or trusts; to accept it, add --env-allow ${name}`;
}

/**
 * Returns the variables, or the reason why the files are unusable as a whole, and a warning for each
 * ignored file. A later directory overrides an earlier one. No message contains a value.
 */
export function toVariables(directories: readonly EnvDirectory[], allowed: readonly string[]) {
  const warnings: string[] = [];
  const result = (state: Readonly<Record<string, string>> | string) => ({ state, warnings });
  const where = directories.map(({ path }) => path).join(' and ');
  const count = directories.reduce((sum, { files }) => sum + files.size, 0);
  if (count === 0) return result(`there are no files below ${where}`);
  if (count > limits.runEnvFilesMax) {
    return result(`there are more than ${limits.runEnvFilesMax} files below ${where}`);
  }
  const chosen = new Map<string, { readonly path: string; readonly body: Uint8Array }>();
  for (const directory of directories) {
    for (const [path, { body }] of directory.files) {
      const name = toVariableName(path.slice(directory.path.length + 1));
      const problem = name === null ? invalidName : nameProblem(name, allowed);
      if (name !== null && problem === null) chosen.set(name, { path, body });
      else warnings.push(`ignoring ${path}: ${problem}`);
    }
  }
  const entries: [string, string][] = [];
  let bytes = 0;
  for (const [name, { body, path }] of chosen) {
    if (body.length > limits.runEnvValueBytesMax) {
      return result(`${path} has more than ${limits.runEnvValueBytesMax} bytes`);
    }
    bytes += name.length + body.length;
    if (bytes > limits.runEnvBytesMax) {
      return result(`the files below ${where} have more than ${limits.runEnvBytesMax} bytes`);
    }
    const value = toText(body);
    if (value === null) return result(`${path} contains a NUL byte, or is not UTF-8 text`);
    entries.push([name, value]);
  }
  return result(Object.fromEntries(entries));
}

const invalidName =
  'a name may contain only letters, digits, "_", "." and "-", and "__" must stand for "/" only';
