import { resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { ClusterError, limits } from '../../base/index.ts';
import type { ObjectStore } from '../interfaces/index.ts';
import { resolveBucket } from './bucket.ts';
import { createFetch } from './connection.ts';
import { DirectoryStore } from './directory-store.ts';
import type { Env } from './env.ts';

/**
 * Opens the store at `url`: `s3://bucket/prefix`, or a directory as `file:///path` or a plain path.
 * It does not access the store, so a caller can open an unreachable store and wait for it.
 *
 * @throws ERR_BAD_ARGUMENT
 */
export async function openStore(url: string, env: Env): Promise<ObjectStore> {
  if (url === '') throw badArgument('the URL of the backup store is empty');
  const scheme = /^([a-z][a-z0-9+.-]*):\/\//i.exec(url)?.[1]?.toLowerCase();
  if (scheme === undefined) return new DirectoryStore(resolve(url));
  if (scheme === 'file') return new DirectoryStore(resolve(parseFileUrl(url)));
  if (scheme === 's3') return openBucket(url, env);
  // The rest of the URL may contain a secret.
  throw badArgument(
    `unsupported backup store "${scheme}://": use s3://BUCKET/PREFIX or a directory`,
  );
}

/** Tests override `tryMs` and `pageNames` to get short timeouts and small pages. */
export async function openBucket(
  url: string,
  env: Env,
  tryMs: number = limits.storeTryMs,
  pageNames: number = limits.storePageNames,
): Promise<ObjectStore> {
  // Imported lazily, so that a directory store does not load the S3 code.
  const [{ CredentialSource, findCredentials }, { S3Client }, { S3Store }] = await Promise.all([
    import('./credentials.ts'),
    import('./s3-client.ts'),
    import('./s3-store.ts'),
  ]);
  const bucket = await resolveBucket(url, env);
  const send = await createFetch(env);
  const credentials = new CredentialSource(() => findCredentials(env, bucket.region, send));
  return new S3Store(bucket, new S3Client(bucket, credentials, tryMs, send), pageNames);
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
