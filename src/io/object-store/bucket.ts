import { isIP } from 'node:net';
import { ClusterError, trimmed } from '../../base/index.ts';
import type { Env } from './env.ts';
import { endpointOf, type Profile, readProfile } from './shared-files.ts';

/** Where a bucket is, and what of it is ours. */
export type Bucket = {
  readonly bucket: string;
  /** Empty, or ends with a slash. */
  readonly prefix: string;
  /** `null`: AWS's own. */
  readonly endpoint: string | null;
  readonly region: string;
  /** The bucket is addressed in the host name instead of the path. */
  readonly isVirtualHosted: boolean;
  /** Headers that request server-side encryption. S3 accepts them only on uploads. */
  readonly encryptionHeaders: Readonly<Record<string, string>>;
};

const bad = (message: string): ClusterError => new ClusterError('ERR_BAD_ARGUMENT', message);

/** The bucket that `url` names, where the environment says that S3 is. @throws ERR_BAD_ARGUMENT */
export async function findBucket(url: string, env: Env): Promise<Bucket> {
  // Some programs take credentials or options there: they are not repeated.
  const [, bucket = '', rest = ''] =
    /^s3:\/\/([a-z0-9][a-z0-9._-]*)(?:\/+([^?#]*))?$/i.exec(url) ?? [];
  const parts = rest.split('/').filter((part) => part !== '');
  if (bucket === '' || parts.some((part) => /^\.\.?$/.test(part)))
    throw bad(
      'A store in S3 is named s3://BUCKET/PREFIX; credentials, endpoint and region come from the environment',
    );
  const profile = await readProfile(env);
  const endpoint = endpointOf(env, profile, 's3');
  if (endpoint !== null && !isEndpoint(endpoint))
    throw bad('The endpoint of S3 in AWS_ENDPOINT_URL is no URL like https://HOST:PORT');
  return {
    bucket,
    prefix: parts.map((part) => `${part}/`).join(''),
    endpoint: endpoint?.replace(/\/+$/, '') ?? null,
    region:
      env['AWS_REGION'] ||
      env['AWS_DEFAULT_REGION'] ||
      profile.settings?.get('region') ||
      'us-east-1',
    isVirtualHosted: wantsVirtualHost(env, profile, endpoint) && fitsHostName(bucket, endpoint),
    encryptionHeaders: encryptionHeaders(env),
  };
}

function wantsVirtualHost(env: Env, profile: Profile, endpoint: string | null): boolean {
  const given =
    trimmed(env['DOOZER_S3_ADDRESSING_STYLE'] ?? '') ||
    profile.settings?.get('s3.addressing_style') ||
    'auto';
  const style = given.toLowerCase();
  if (style === 'auto') return endpoint === null;
  if (style === 'virtual' || style === 'path') return style === 'virtual';
  throw bad(
    `Invalid S3 addressing style ${JSON.stringify(given)} in DOOZER_S3_ADDRESSING_STYLE or the profile's addressing_style: use auto, virtual or path`,
  );
}

function fitsHostName(bucket: string, endpoint: string | null): boolean {
  const url = endpoint === null ? null : new URL(endpoint);
  if (url !== null && isIP(url.hostname.replace(/^\[|\]$/g, '')) !== 0) return false;
  // A wildcard certificate covers only one label.
  return (url?.protocol === 'http:' ? /^[a-z0-9.-]+$/ : /^[a-z0-9-]+$/).test(bucket);
}

export const encryptionHeader = 'x-amz-server-side-encryption';

function encryptionHeaders(env: Env): Record<string, string> {
  const keyId = trimmed(env['DOOZER_S3_SSE_KMS_KEY_ID'] ?? '');
  const given = trimmed(env['DOOZER_S3_SSE'] ?? '') || (keyId === '' ? '' : 'aws:kms');
  if (given === '') return {};
  const algorithm = ['AES256', 'aws:kms', 'aws:kms:dsse'].find(
    (name) => name.toLowerCase() === given.toLowerCase(),
  );
  if (algorithm === undefined)
    throw bad(
      `Invalid DOOZER_S3_SSE ${JSON.stringify(given)}: use AES256, aws:kms or aws:kms:dsse`,
    );
  if (keyId === '') return { [encryptionHeader]: algorithm };
  if (algorithm === 'AES256')
    throw bad('DOOZER_S3_SSE_KMS_KEY_ID needs DOOZER_S3_SSE=aws:kms, not AES256');
  if (!/^[!-~]+$/.test(keyId))
    throw bad(
      `Invalid DOOZER_S3_SSE_KMS_KEY_ID ${JSON.stringify(keyId)}: give the ID, alias or ARN of a key`,
    );
  return { [encryptionHeader]: algorithm, [`${encryptionHeader}-aws-kms-key-id`]: keyId };
}

/** Where AWS has a service; China's regions are a world of their own. */
export const awsHost = (service: string, region: string): string =>
  `${service}.${region}.amazonaws.com${region.startsWith('cn-') ? '.cn' : ''}`;

function isEndpoint(text: string): boolean {
  if (!URL.canParse(text)) return false;
  const { protocol, username, password, search, hash } = new URL(text);
  return /^https?:$/.test(protocol) && username + password + search + hash === '';
}

/** A URL for each key, every byte of it encoded that a server could read as something else. */
export function urlOf(
  { bucket, endpoint, isVirtualHosted }: Bucket,
  region: string,
  key: string,
): URL {
  const root = endpoint ?? `https://${awsHost('s3', region)}`;
  const base = isVirtualHosted ? root.replace('://', `://${bucket}.`) : `${root}/${bucket}`;
  return new URL(`${base}/${key.split('/').map(encoded).join('/')}`);
}

export const encoded = (text: string): string =>
  encodeURIComponent(text).replace(
    /[!'()*]/g,
    (c) => `%${c.charCodeAt(0).toString(16).toUpperCase()}`,
  );

/** As it is given to commands. */
export const nameOf = ({ bucket, prefix }: Bucket): string =>
  `s3://${bucket}/${prefix}`.replace(/\/$/, '');

/** For people who look for what is wrong. */
export const placeOf = (bucket: Bucket): string =>
  nameOf(bucket) + (bucket.endpoint === null ? '' : ` at ${new URL(bucket.endpoint).host}`);
