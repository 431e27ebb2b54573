import type { TlsFiles } from '../io/interfaces/index.ts';
import type { Terminal } from './terminal.ts';

/**
 * An environment variable, without what a file from Windows leaves around it: a byte order mark, a carriage return.
 * `undefined`: it is not set, or empty.
 */
export const variable = (env: Terminal['env'], name: string): string | undefined =>
  env[name]?.replace(/^\ufeff/, '').replace(/\r\n?$/, '') || undefined;

/** The files that DOOZER_TLSCA, DOOZER_TLSCERT and DOOZER_TLSKEY name. */
export function tlsVariables(env: Terminal['env']): TlsFiles {
  const [caFile, certFile, keyFile] = ['CA', 'CERT', 'KEY'].map((one) =>
    variable(env, `DOOZER_TLS${one}`),
  );
  return { ...(caFile && { caFile }), ...(certFile && { certFile }), ...(keyFile && { keyFile }) };
}
