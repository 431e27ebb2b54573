import { X509Certificate } from 'node:crypto';
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { certificatePattern } from './material.ts';

/** The locations that Linux distributions and the BSDs use. */
const bundles = [
  '/etc/ssl/certs/ca-certificates.crt',
  '/etc/pki/tls/certs/ca-bundle.crt',
  '/etc/ssl/ca-bundle.pem',
  '/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem',
  '/etc/ssl/cert.pem',
];
const directories = ['/etc/ssl/certs', '/etc/pki/tls/certs'];

/**
 * Returns the system's CAs as Go finds them: in the first bundle and in all directories, or where
 * SSL_CERT_FILE and SSL_CERT_DIR point instead. Unusable files and certificates are skipped.
 */
export function readSystemAuthorities(env: Readonly<Record<string, string | undefined>>): string[] {
  const { SSL_CERT_DIR: list, SSL_CERT_FILE: file } = env;
  const bundle = (file ? [file] : bundles).map(readBlocks).find((blocks) => blocks.length > 0);
  const paths = (list ? list.split(delimiter) : directories).flatMap((directory) =>
    orNone(() => readdirSync(directory).map((name) => join(directory, name))),
  );
  return withoutDuplicates([...(bundle ?? []), ...paths.flatMap(readBlocks)]).flatMap((block) =>
    orNone(() => [new X509Certificate(block).toString()]),
  );
}

/** OpenSSL parses all CAs again for each connection. */
export const withoutDuplicates = (blocks: readonly string[]): string[] => [
  ...new Map(blocks.map((block) => [block.replaceAll(/\s/g, ''), block])).values(),
];

const readBlocks = (path: string): string[] =>
  orNone(
    () => (statSync(path).isFile() && readFileSync(path, 'latin1').match(certificatePattern)) || [],
  );

function orNone(read: () => string[]): string[] {
  try {
    return read();
  } catch {
    return [];
  }
}
