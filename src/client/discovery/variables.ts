// The environment variables that locate a cluster, for the command line and for `connect()`.
import type { TlsFiles } from '../../io/interfaces/index.ts';

export type Variables = Readonly<Record<string, string | undefined>>;

/** The cluster to use if neither an argument nor DOOZER_URI names one. */
export const defaultAddress = '127.0.0.1:8046';

/** An empty DOOZER_URI usually comes from another variable that is not set, so it must not select the default. */
export const emptyUriReason = `DOOZER_URI is set but empty; give it the cluster's address, or unset it to use ${defaultAddress}`;

/**
 * Reads an environment variable, removing the byte order mark and carriage return that a Windows
 * file may add. Returns `undefined` if it is unset or empty.
 */
export const readEnvVariable = (env: Variables, name: string): string | undefined =>
  env[name]?.replace(/^\ufeff/, '').replace(/\r\n?$/, '') || undefined;

/** Returns the files named by DOOZER_TLSCA, DOOZER_TLSCERT and DOOZER_TLSKEY. */
export function tlsVariables(env: Variables): TlsFiles {
  const [caFile, certFile, keyFile] = ['CA', 'CERT', 'KEY'].map((one) =>
    readEnvVariable(env, `DOOZER_TLS${one}`),
  );
  return { ...(caFile && { caFile }), ...(certFile && { certFile }), ...(keyFile && { keyFile }) };
}

/** Completes the TLS files of a URI from the environment. A certificate and its key stay a pair. */
export function completeTlsFiles(uriFiles: TlsFiles, env: Variables): TlsFiles {
  const { caFile, ...certificate } = tlsVariables(env);
  const own = uriFiles.certFile === undefined && certificate;
  return { ...(caFile && { caFile }), ...own, ...uriFiles };
}

/** Starts the library's advice on a denial, which the command line replaces with its own. */
export const noSecretAdvicePrefix = '; this client has no secret: ';

/** Ends that advice if the user has set a variable that nothing reads. */
export const ignoredSecretRemark = '; DOOZER_SECRET is set, but is not read';
