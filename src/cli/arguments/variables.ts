import type { TlsFiles } from '../../io/interfaces/index.ts';
import type { Terminal } from '../terminal.ts';

/**
 * Reads an environment variable, removing the byte order mark and carriage return that a Windows
 * file may add. Returns `undefined` if it is unset or empty.
 */
export const readEnvVariable = (env: Terminal['env'], name: string): string | undefined =>
  env[name]?.replace(/^\ufeff/, '').replace(/\r\n?$/, '') || undefined;

/** Returns the files named by DOOZER_TLSCA, DOOZER_TLSCERT and DOOZER_TLSKEY. */
export function tlsVariables(env: Terminal['env']): TlsFiles {
  const [caFile, certFile, keyFile] = ['CA', 'CERT', 'KEY'].map((one) =>
    readEnvVariable(env, `DOOZER_TLS${one}`),
  );
  return { ...(caFile && { caFile }), ...(certFile && { certFile }), ...(keyFile && { keyFile }) };
}
