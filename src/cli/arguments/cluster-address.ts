// Determines the cluster that `doozer` connects to, from the options and the environment.
import { readFileSync } from 'node:fs';
import { ClusterError, errorMessage } from '../../base/index.ts';
import { cleanUri, defaultAddress, readEnvVariable } from '../../client/discovery/index.ts';
import { CliError } from '../output/cli-error.ts';
import type { Terminal } from '../terminal.ts';
import { lastGiven, type ParsedFlags } from './flags.ts';

type Environment = Pick<Terminal, 'env'>;

const givenUri = (flags: ParsedFlags, { env }: Environment): string | undefined =>
  lastGiven(flags, 'a') ?? readEnvVariable(env, 'DOOZER_URI') ?? readNodeUri(env);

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

/**
 * Returns the cluster URI in full form, because child programs inherit it and older libraries
 * reject a bare address.
 */
export const getUri = (flags: ParsedFlags, terminal: Environment): string =>
  cleanUri(givenUri(flags, terminal) ?? defaultAddress);

/** Returns the boot cluster's URI in full form, or an empty string if there is none. */
export const getBootUri = (flags: ParsedFlags, { env }: Environment): string =>
  cleanUri(lastGiven(flags, 'b') ?? readEnvVariable(env, 'DOOZER_BOOT_URI') ?? '');

/** Adds a hint to a connection error if the user gave no address. */
export function withDefaultAddressHint(
  error: unknown,
  flags: ParsedFlags,
  terminal: Environment,
): unknown {
  const isUnreachable = error instanceof ClusterError && error.code === 'ERR_UNREACHABLE';
  if (!isUnreachable || givenUri(flags, terminal) !== undefined) return error;
  const hint = 'this is the default address, because neither --address nor DOOZER_URI is set';
  return new ClusterError(error.code, `${error.message}; ${hint}`, { cause: error });
}
