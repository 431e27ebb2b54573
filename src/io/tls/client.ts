import type { TlsFiles, TlsTexts } from '../interfaces/index.ts';
import { readTlsFiles } from './files.ts';
import { readAuthorities } from './inline-authorities.ts';
import { validateTlsMaterial } from './material.ts';
import { toClientTlsTexts } from './options.ts';

/**
 * Returns a function that rereads the client's TLS files for each connection, so that replaced
 * files apply to the next one. If the files become invalid, it returns the last valid contents.
 *
 * @throws ERR_BAD_ARGUMENT if the files are invalid on the first read.
 */
export function createClientTlsLoader({ caFile, ...identity }: TlsFiles): () => TlsTexts {
  const read = () => {
    const ca = readAuthorities(caFile);
    const texts = { ...readTlsFiles(identity), ca };
    return toClientTlsTexts(
      validateTlsMaterial(texts, { address: null, isMutualTls: false }, Date.now()),
    );
  };
  let last = read();
  return () => {
    try {
      last = read();
    } catch {
      // The files may be half written. Use the previous contents and let the server decide whether
      // they are still valid.
    }
    return last;
  };
}
