import { limits } from '../../base/index.ts';
import type { ObjectStore } from '../interfaces/index.ts';
import { resolveBucket } from './bucket.ts';
import { createSender } from './connection.ts';
import { CredentialCache } from './credentials/cache.ts';
import { CredentialFetcher } from './credentials/fetcher.ts';
import { readProfile } from './profile.ts';
import { S3Client } from './s3-client.ts';
import { S3Store } from './s3-store.ts';

/** Tests override the limits to get short timeouts and small pages. */
export async function openBucket(
  url: string,
  tryMs: number = limits.storeTryMs,
  pageNames: number = limits.storePageNames,
  credentialsMs: number = limits.storeCredentialsMs,
): Promise<ObjectStore> {
  const profile = await readProfile();
  const bucket = resolveBucket(url, process.env, profile);
  const send = await createSender(process.env, profile);
  const fetcher = new CredentialFetcher(bucket.region, send, credentialsMs);
  const credentials = new CredentialCache(() => fetcher.fetch());
  return new S3Store(bucket, new S3Client(bucket, credentials, tryMs, send), pageNames);
}
