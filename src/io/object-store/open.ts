import { resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { ClusterError } from '../../base/index.ts';
import type { ObjectStore } from '../interfaces/index.ts';
import { DirectoryStore } from './directory-store.ts';

/**
 * Opens the store at `url`: `s3://bucket/prefix`, or a directory as `file:///path` or a plain path.
 * It does not access the store, so a caller can open an unreachable store and wait for it. The settings
 * of S3 come from the environment of this process.
 *
 * @throws ERR_BAD_ARGUMENT
 */
export async function openStore(url: string): Promise<ObjectStore> {
  if (url === '') throw badArgument('the URL of the backup store is empty');
  const scheme = /^([a-z][a-z0-9+.-]*):\/\//i.exec(url)?.[1]?.toLowerCase();
  if (scheme === undefined) return new DirectoryStore(resolve(url));
  if (scheme === 'file') return new DirectoryStore(resolve(parseFileUrl(url)));
  // Imported lazily, so that a directory store does not load the S3 code and its packages.
  if (scheme === 's3') return (await import('./open-bucket.ts')).openBucket(url);
  // The rest of the URL may contain a secret.
  throw badArgument(
    `unsupported backup store "${scheme}://": use s3://BUCKET/PREFIX or a directory`,
  );
}

function parseFileUrl(url: string): string {
  try {
    return fileURLToPath(url);
  } catch {
    throw badArgument(`"${url}" is not a local directory: use file:///PATH`);
  }
}

const badArgument = (message: string): ClusterError =>
  new ClusterError('ERR_BAD_ARGUMENT', message);
