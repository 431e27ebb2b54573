import type { TlsFiles, TlsTexts } from '../../io/interfaces/index.ts';
import {
  type ClientOptions,
  captureOptions,
  checkOptionNames,
  type OptionRules,
} from '../index.ts';

/** The options of `connect`. Specify the cluster with `uri`, `addresses` or both, or omit both for the default. */
export type ConnectOptions = Omit<ClientOptions, 'addresses'> & {
  /** `HOST:PORT`, `http://HOST:PORT`, a list of them, or `doozer:?ca=HOST:PORT&cn=NAME&sk=SECRET`. `https:` and `doozers:` use TLS. */
  readonly uri?: string;
  /** Node addresses as host:port, in addition to those in the URI. */
  readonly addresses?: readonly string[];
  /**
   * The URI of a boot cluster in which to look up the `cn` of `uri`. Without it, `cn` is ignored.
   */
  readonly bootUri?: string;
  /**
   * Enables TLS with the public CAs (`true`), with PEM files, or with a function that returns PEM
   * strings for each connection. These files override those in the URI. A URI must then begin with
   * `doozers:` or `https:`; with `addresses` alone, this option turns TLS on.
   */
  readonly tls?: boolean | TlsFiles | (() => TlsTexts);
  /** How long to look for a node before giving up. Defaults to 5,000 ms. */
  readonly openTimeoutMs?: number;
  /** Cancels the connection attempt. It has no effect once `connect` has resolved. */
  readonly signal?: AbortSignal;
};

export const connectOptionNames = [
  'uri',
  'addresses',
  'bootUri',
  'prefer',
  'onlyThese',
  'clusterName',
  'lineage',
  'secret',
  'tls',
  'client',
  'signal',
  'openTimeoutMs',
  'requestTimeoutMs',
  'connectTimeoutMs',
  'sessionLengthMs',
  'background',
  'failFast',
] as const;

const connectRules = { names: connectOptionNames } as const satisfies OptionRules;
const fileRules = { names: ['caFile', 'certFile', 'keyFile'] } as const satisfies OptionRules;

/** Validates and copies the options of `connect`. @throws TypeError. */
function captureConnectOptions(given: ConnectOptions): ConnectOptions {
  const options = captureOptions(given, connectRules);
  return { ...options, ...(options.lineage && { lineage: { ...options.lineage } }) };
}

/**
 * Returns the options of `connect(uri, options)`. `uris.map(connect)` passes an index as the second
 * argument, which is ignored.
 */
export function mergeArguments(first: ConnectOptions, second: unknown): ConnectOptions {
  const options = captureConnectOptions(first);
  if (typeof second !== 'object' || second === null) return options;
  checkOptionNames(second, connectRules);
  // In a settings object, `false` and `null` stand for the default.
  const isSet = ([name, value]: [string, unknown]): boolean =>
    value !== false && (value !== null || name === 'sessionLengthMs');
  const more = Object.fromEntries(Object.entries(second).filter(isSet));
  return captureConnectOptions({ ...more, ...options });
}

/**
 * Returns the files of the `tls` option. Files that it omits are taken from the URI. @throws
 * TypeError.
 */
export function captureTlsFiles(option: TlsFiles, uriFiles: TlsFiles): TlsFiles {
  return captureOptions({ ...uriFiles, ...option }, fileRules);
}

/** Checks each result of the `tls` function: with a misspelled `ca`, the public CAs would be trusted instead. */
export function checkedTlsTexts(texts: () => TlsTexts): () => TlsTexts {
  return () => {
    const result = texts();
    const misplaced = fileRules.names.find(
      (name) => name in (result ?? {}) && !(name.replace('File', '') in result),
    );
    if (misplaced === undefined) return result;
    const expected = misplaced.replace('File', '');
    throw new TypeError(
      `the "tls" function returned "${misplaced}"; return the PEM text as "${expected}"`,
    );
  };
}
