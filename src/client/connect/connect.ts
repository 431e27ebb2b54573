import { AsyncLocalStorage } from 'node:async_hooks';
import { randomBytes } from 'node:crypto';
import { getEventListeners } from 'node:events';
import { hostname, uptime } from 'node:os';
import { performance } from 'node:perf_hooks';
import {
  ClusterError,
  createPrng,
  createSuspendAwareClock,
  describeOldNode,
  limits,
} from '../../base/index.ts';
import {
  followOwnAddress,
  identifyMachineAt,
  listReachableAddresses,
} from '../../io/addresses/index.ts';
import type { Clock, Dial, TlsFiles, TlsTexts } from '../../io/interfaces/index.ts';
import { createClientTlsLoader } from '../../io/tls/index.ts';
import { type ConnectionPurpose, purposeHeader } from '../../protocol/native/index.ts';
import { locateCluster, NotAnnouncedError, parseAddress, parseUri } from '../discovery/index.ts';
import {
  Client,
  type ClientOptions,
  checkDuration,
  setPromiseGuard,
  setWarningHandler,
} from '../index.ts';
import { Cable } from './cable.ts';
import { calendar } from './calendar.ts';
import {
  adviseOnSecret,
  explainDefaultCluster,
  namesNoCluster,
  withDefaultCluster,
} from './defaults.ts';
import { channelDiagnostics } from './diagnostics.ts';
import { webSocketDial } from './dial.ts';
import {
  type ConnectOptions,
  captureTlsFiles,
  checkedTlsTexts,
  mergeArguments,
} from './options.ts';
import { privateFiles } from './private-files.ts';
import { handleAbandonedPromises } from './promise-guard.ts';
import { findTestClock } from './test-clocks.ts';
import { clearInterval, clearTimeout, setImmediate, setInterval, setTimeout } from './timers.ts';

/** The default time that `connect` spends looking for a node. */
export const openTimeoutMs = 5000;

setWarningHandler((text) => process.emitWarning(text, 'DoozerWarning'));
setPromiseGuard(handleAbandonedPromises);

/** The resolved client options and TLS settings. */
type ResolvedOptions = {
  readonly clientOptions: ClientOptions;
  readonly tls: (() => TlsTexts) | null;
};

/**
 * Connects to a cluster and returns a client. The client keeps the process alive until it is
 * closed. Without an address, it uses `DOOZER_URI`, or else 127.0.0.1:8046.
 *
 * @throws ERR_UNREACHABLE if no node responds in time, or the boot cluster does not know the
 * cluster name; ERR_ACCESS_DENIED; ERR_WRONG_CLUSTER; ERR_BAD_ARGUMENT if a TLS file is unusable;
 * `TypeError` for an invalid URI or address.
 *
 * @example
 * const client = await connect('doozer:?ca=10.0.0.1:8046&ca=10.0.0.2:8046');
 * await client.set('/motd', 'hello');
 * await client.close();
 */
export function connect(uri: string, options?: Omit<ConnectOptions, 'uri'>): Promise<Client>;
export function connect(): Promise<Client>;
// This overload is last, so that it is the one that `uris.map(connect)` and `Parameters` use.
export function connect(where: string | ConnectOptions): Promise<Client>;
export async function connect(...args: [(string | ConnectOptions)?, unknown?]): Promise<Client> {
  // `connect(undefined)` is an error, because a variable with the intended address is unset.
  const [where, extra] = args.length === 0 ? [{}] : args;
  const given = typeof where === 'string' ? { uri: where } : where;
  if (typeof given !== 'object' || given === null) {
    const advice = given === undefined ? '; for the default cluster, pass no argument' : '';
    throw new TypeError(`connect() takes a URI or options, not ${String(given)}${advice}`);
  }
  const options = mergeArguments(given, extra);
  if (!namesNoCluster(given) || !namesNoCluster(options)) return connectFor(null, options);
  const completed = withDefaultCluster(options, process.env);
  return connectFor(null, completed).catch((error: unknown) => {
    explainDefaultCluster(error, completed);
    throw error;
  });
}

/** Connects to the cluster that `options` name. With a purpose, a full node admits the client too. */
export async function connectFor(
  purpose: ConnectionPurpose | null,
  options: ConnectOptions,
): Promise<Client> {
  const oldNode = describeOldNode(process.versions);
  if (oldNode !== null) throw new Error(oldNode);
  const { openTimeoutMs: timeoutMs = openTimeoutMs, signal } = options;
  const endMs = performance.now() + checkDuration(timeoutMs, 'openTimeoutMs');
  const leftMs = () => Math.max(1, Math.ceil(endMs - performance.now()));
  const { clientOptions, tls } = await resolveOptions(options, purpose, leftMs);
  const dial = webSocketDial(tls, purpose === null ? {} : { [purposeHeader]: purpose });
  if (clientOptions.background && signal?.aborted !== true)
    return createClient(clientOptions, dial);
  return openClient(clientOptions, dial, leftMs(), signal);
}

/** Returns a client once a node has responded. */
export async function openClient(
  options: ClientOptions,
  dial: Dial,
  timeoutMs: number,
  signal: AbortSignal | undefined,
): Promise<Client> {
  const client = createClient(options, dial);
  try {
    await client.open({ timeoutMs, ...(signal && { signal }) });
    return client;
  } catch (error) {
    await client.close();
    throw error;
  }
}

/** Resolves the addresses, cluster name and secret from the URI and the boot cluster. */
async function resolveOptions(
  options: ConnectOptions,
  purpose: ConnectionPurpose | null,
  leftMs: () => number,
): Promise<ResolvedOptions> {
  const {
    addresses: given = [],
    bootUri,
    openTimeoutMs: _,
    prefer: near = [],
    signal,
    tls: tlsOption,
    uri: text,
    ...rest
  } = options;
  const addresses = parseAddresses(given);
  const prefer = parseAddresses(near);
  if (text === undefined) {
    if (addresses.length === 0)
      throw new TypeError('A client needs an address, but "addresses" is empty');
    return {
      clientOptions: { ...rest, addresses, prefer },
      tls: resolveTls(tlsOption ?? false, {}),
    };
  }
  const uri = parseUriOrThrow(text);
  const parsedBootUri =
    bootUri === undefined || uri.clusterName === null ? null : parseUriOrThrow(bootUri);
  const bootFiles = parsedBootUri?.tls ?? null;
  if (uri.tls === null && bootFiles === null && tlsOption !== undefined && tlsOption !== false) {
    throw new TypeError('Invalid uri: with TLS it must begin with "doozers:?"');
  }
  if (uri.tls !== null && tlsOption === false) {
    throw new TypeError('Invalid uri: without TLS it must begin with "doozer:?"');
  }
  const tls = uri.tls === null ? null : resolveTls(tlsOption ?? true, uri.tls);
  const baseOptions = { ...rest, prefer: [...prefer, ...uri.prefer] };
  const withSecret = uri.secret === null ? baseOptions : { secret: uri.secret, ...baseOptions };
  if (uri.clusterName === null || bootUri === undefined) {
    if (uri.addresses.length + addresses.length === 0) {
      throw new TypeError(
        'Invalid uri: "cn" without "ca" needs a boot cluster to look the name up in',
      );
    }
    return { clientOptions: { ...withSecret, addresses: [...addresses, ...uri.addresses] }, tls };
  }
  const { clusterName } = uri;
  const bounds = signal && { signal };
  const rethrowBootError = (error: unknown): never => {
    if (error instanceof ClusterError && !(error instanceof NotAnnouncedError)) {
      error.message += `; this error is from the boot cluster, while looking up "${clusterName}"`;
    }
    throw error;
  };
  // The TLS files and the secret in the boot cluster's own URI take precedence.
  const bootTls = typeof tlsOption === 'object' ? { ...tlsOption, ...bootFiles } : tlsOption;
  const boot = await connectFor(purpose, {
    ...rest,
    // The expected name and lineage are those of the target cluster, not the boot cluster.
    clusterName: null,
    lineage: null,
    background: false,
    failFast: false,
    uri: bootUri,
    openTimeoutMs: leftMs(),
    ...bounds,
    ...(bootFiles !== null && bootTls !== undefined && { tls: bootTls }),
    ...(parsedBootUri?.secret && { secret: parsedBootUri.secret }),
  }).catch(rethrowBootError);
  try {
    const within = { ...bounds, timeoutMs: leftMs() };
    const located = await locateCluster(boot, clusterName, within).catch(rethrowBootError);
    return { clientOptions: { clusterName, ...withSecret, addresses: located }, tls };
  } finally {
    await boot.close();
  }
}

/** Resolves the `tls` option. Files that it omits are taken from the URI. */
function resolveTls(
  option: NonNullable<ConnectOptions['tls']>,
  uriFiles: TlsFiles,
): (() => TlsTexts) | null {
  if (option === false) return null;
  if (!['boolean', 'object', 'function'].includes(typeof option)) {
    throw new TypeError(
      `"tls" must be a boolean, an object with file names or a function, not ${String(option)}`,
    );
  }
  if (typeof option === 'function') return checkedTlsTexts(option);
  return createClientTlsLoader(option === true ? uriFiles : captureTlsFiles(option, uriFiles));
}

function parseAddresses(given: readonly string[]): string[] {
  if (!Array.isArray(given)) {
    throw new TypeError(`The addresses must be an array, not ${JSON.stringify(given)}`);
  }
  return given.map((text: unknown) => {
    const address = typeof text === 'string' ? parseAddress(text) : null;
    if (address !== null) return address;
    throw new TypeError(`${JSON.stringify(text)} is not a valid address: use HOST or HOST:PORT`);
  });
}

function parseUriOrThrow(text: string) {
  if (typeof text !== 'string') throw new TypeError(`The URI must be a string, not ${typeof text}`);
  const uri = parseUri(text);
  if (uri.kind === 'invalid') throw new TypeError(`Invalid uri: ${uri.reason}`);
  return uri;
}

/**
 * Returns the program name shown in connection lists: the script and its directory, since many
 * scripts are called index.js.
 */
const getProgramName = ([, script = '']: readonly string[]): string =>
  script.split(/[\\/]/).slice(-2).join('/') || 'doozer';

/**
 * Creates a client over real sockets. An interval keeps the process alive until the client is
 * closed, because the client's timers do not and there is no socket between two connections.
 */
function createClient(options: ClientOptions, dial: Dial): Client {
  const cable = new Cable();
  const deps = {
    dial: cable.wrapDial(dial),
    calendar,
    findTestClock: (names: readonly string[]) => findTestClock(names, () => cable.isCut),
    clock: processClock,
    diagnostics: channelDiagnostics,
    prng: createPrng(randomBytes(4).readUInt32LE()),
    closed: () => clearInterval(keepProcessAlive),
    lockContext: new AsyncLocalStorage<readonly object[]>(),
    ownAddresses: {
      listReachable: listReachableAddresses,
      follow: followOwnAddress,
      identify: identifyMachineAt,
    },
    hasAbortListener,
    secretAdvice: adviseOnSecret(process.env),
    privateFiles,
    // A node truncates a long name, which must not cost the pid.
    processName: `${hostname().slice(0, limits.programNameMax - 11)} ${process.pid}`,
    // The start distinguishes containers that have the same pid and address.
    processId: `${process.pid}.${Math.round(performance.timeOrigin * 1000)
      .toString(36)
      .slice(-7)}`,
  };
  const client = new Client(deps, { client: getProgramName(process.argv), ...options });
  cable.attachTo(client);
  const keepProcessAlive = setInterval(() => undefined, 2 ** 30);
  return client;
}

function hasAbortListener(signal: AbortSignal): boolean {
  try {
    return getEventListeners(signal, 'abort').length > 0;
  } catch {
    // Node cannot inspect the signals of a test environment such as jsdom.
    return true;
  }
}

const steadyMs = () => performance.now();

/**
 * A clock that keeps counting while the machine is suspended, which Node's own clock does
 * everywhere but on Linux. Its timers pause during a suspend and do not keep the process alive.
 */
const processClock: Clock = {
  now:
    process.platform === 'linux'
      ? createSuspendAwareClock({ monotonicMs: steadyMs, wallMs: Date.now, uptimeSeconds: uptime })
      : steadyMs,
  after: (ms, then) => {
    const timer = setTimeout(then, ms).unref();
    return { cancel: () => clearTimeout(timer) };
  },
  soon: (then) => {
    setImmediate(then);
  },
};
