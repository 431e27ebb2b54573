// Determines the cluster that `doozer` connects to, from the options and the environment.
import { readFileSync } from 'node:fs';
import { ClusterError, errorMessage, isMismatch } from '../../../base/index.ts';
import {
  cleanUri,
  defaultAddress,
  emptyUriReason,
  parseAddress,
  parseUri,
  readEnvVariable,
  uriWithAddress,
} from '../../../client/discovery/index.ts';
import { CliError } from '../output/cli-error.ts';
import type { Terminal } from '../terminal.ts';

export type ClusterOptions = {
  readonly address?: string | undefined;
  readonly boot?: string | undefined;
};

type Environment = Pick<Terminal, 'env'>;

const givenUri = (options: ClusterOptions, { env }: Environment): string | undefined =>
  readAddressOption(options, env) ?? readEnvVariable(env, 'DOOZER_URI') ?? readNodeUri(env);

/** Returns DOOZER_URI and its addresses if it has TLS, and otherwise `null`. */
function readTlsUri(env: Terminal['env']): { text: string; addresses: readonly string[] } | null {
  const text = readEnvVariable(env, 'DOOZER_URI') ?? '';
  const uri = parseUri(text);
  if (uri.kind !== 'uri' || uri.tls === null) return null;
  return { text, addresses: [...uri.addresses, ...uri.prefer] };
}

/**
 * A bare address that a DOOZER_URI with TLS lists keeps that URI's settings. Any other may belong to
 * another cluster, which must not get the secret.
 */
function readAddressOption(options: ClusterOptions, env: Terminal['env']): string | null {
  const given = options.address ?? null;
  const address = given === null ? null : parseAddress(given);
  const secured = address === null ? null : readTlsUri(env);
  return address !== null && secured?.addresses.includes(address)
    ? uriWithAddress(secured.text, address)
    : given;
}

/** Returns the URI that a local `doozer-etcd` has written, if it has. @throws CliError */
function readNodeUri(env: Terminal['env']): string | undefined {
  const path = readEnvVariable(env, 'DOOZER_NODE_URI_FILE');
  if (path === undefined) return undefined;
  try {
    return readFileSync(path, 'utf8');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
    throw new CliError(
      `Error: cannot read DOOZER_NODE_URI_FILE (${errorMessage(error)}); run the command as the node's user, or give --address`,
    );
  }
}

/** Returns the cluster URI in full form, which child programs inherit. @throws CliError */
export function getUri(options: ClusterOptions, terminal: Environment): string {
  const given = givenUri(options, terminal);
  if (given === undefined && terminal.env['DOOZER_URI'] !== undefined)
    throw new CliError(`Error: ${emptyUriReason}`);
  return cleanUri(given ?? defaultAddress);
}

/** Returns the boot cluster's URI in full form, or an empty string if there is none. */
export const getBootUri = (options: ClusterOptions, { env }: Environment): string =>
  cleanUri(options.boot ?? readEnvVariable(env, 'DOOZER_BOOT_URI') ?? '');

/** Adds a hint to a connection error if the address is the default, or has replaced the settings of DOOZER_URI. */
export function withAddressHint(
  error: unknown,
  options: ClusterOptions,
  terminal: Environment,
): unknown {
  if (!(error instanceof ClusterError)) return error;
  const withHint = (hint: string) =>
    new ClusterError(error.code, `${error.message}; ${hint}`, { cause: error });
  if (error.code === 'ERR_UNREACHABLE' && givenUri(options, terminal) === undefined)
    return withHint('this is the default address, because neither --address nor DOOZER_URI is set');
  const hasReplaced =
    readAddressOption(options, terminal.env)?.includes('tlsca=') === false &&
    readTlsUri(terminal.env) !== null;
  if (!hasReplaced || !isMismatch(error.message)) return error;
  return withHint(
    'the TLS settings and the secret of DOOZER_URI apply to --address only if it is a HOST:PORT of that URI, so for a node of the same cluster, append "&ca=HOST:PORT" to DOOZER_URI',
  );
}
