import { isIP } from 'node:net';
import { ClusterError, trimBlanks } from '../../base/index.ts';
import {
  checkAwsRegion,
  type EndpointSettings,
  formatS3Endpoint,
  readEndpointSettings,
} from './endpoint.ts';
import type { Env } from './env.ts';
import type { AwsProfile } from './profile.ts';

/** The location of an S3 bucket and the key prefix that doozer uses in it. */
export type Bucket = EndpointSettings & {
  readonly bucket: string;
  /** Empty, or ends with a slash. */
  readonly prefix: string;
  readonly region: string;
  /** The bucket is addressed in the host name instead of the path. */
  readonly isVirtualHosted: boolean;
  /** Headers that request server-side encryption. S3 accepts them only on uploads. */
  readonly encryptionHeaders: Readonly<Record<string, string>>;
};

const badArgument = (message: string): ClusterError =>
  new ClusterError('ERR_BAD_ARGUMENT', message);

/**
 * Parses an `s3://` URL, and reads the endpoint and region from the environment or profile. @throws
 * ERR_BAD_ARGUMENT
 */
export function resolveBucket(url: string, env: Env, profile: AwsProfile): Bucket {
  // Some programs accept credentials or options in the URL, so the error does not quote it.
  const [, bucket = '', rest = ''] =
    /^s3:\/\/([a-z0-9][a-z0-9._-]*)(?:\/+([^?#]*))?$/i.exec(url) ?? [];
  const parts = rest.split('/').filter((part) => part !== '');
  if (bucket === '' || parts.some((part) => /^\.\.?$/.test(part)))
    throw badArgument(
      'Invalid S3 URL: use s3://BUCKET/PREFIX; credentials, endpoint and region come from the environment',
    );
  const region = env['AWS_REGION'] || env['AWS_DEFAULT_REGION'] || profile['region'] || 'us-east-1';
  const settings = readEndpointSettings('s3', env, profile);
  const { endpoint } = settings;
  if (endpoint === null) checkAwsRegion(settings, region);
  if (endpoint !== null && !isEndpoint(endpoint))
    throw badArgument(
      'Invalid S3 endpoint in AWS_ENDPOINT_URL: use a URL of the form https://HOST:PORT',
    );
  return {
    ...settings,
    bucket,
    prefix: parts.map((part) => `${part}/`).join(''),
    endpoint: endpoint?.replace(/\/+$/, '') ?? null,
    region,
    isVirtualHosted: wantsVirtualHost(env, profile, endpoint) && fitsHostName(bucket, endpoint),
    encryptionHeaders: encryptionHeaders(env),
  };
}

function wantsVirtualHost(env: Env, profile: AwsProfile, endpoint: string | null): boolean {
  const given =
    trimBlanks(env['DOOZER_S3_ADDRESSING_STYLE'] ?? '') || profile['s3.addressing_style'] || 'auto';
  const style = given.toLowerCase();
  if (style === 'auto') return endpoint === null;
  if (style === 'virtual' || style === 'path') return style === 'virtual';
  throw badArgument(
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
  const keyId = trimBlanks(env['DOOZER_S3_SSE_KMS_KEY_ID'] ?? '');
  const given = trimBlanks(env['DOOZER_S3_SSE'] ?? '') || (keyId === '' ? '' : 'aws:kms');
  if (given === '') return {};
  const algorithm = ['AES256', 'aws:kms', 'aws:kms:dsse'].find(
    (name) => name.toLowerCase() === given.toLowerCase(),
  );
  if (algorithm === undefined)
    throw badArgument(
      `Invalid DOOZER_S3_SSE ${JSON.stringify(given)}: use AES256, aws:kms or aws:kms:dsse`,
    );
  if (keyId === '') return { [encryptionHeader]: algorithm };
  if (algorithm === 'AES256')
    throw badArgument('DOOZER_S3_SSE_KMS_KEY_ID needs DOOZER_S3_SSE=aws:kms, not AES256');
  if (!/^[!-~]+$/.test(keyId))
    throw badArgument(
      `Invalid DOOZER_S3_SSE_KMS_KEY_ID ${JSON.stringify(keyId)}: give the ID, alias or ARN of a key`,
    );
  return { [encryptionHeader]: algorithm, [`${encryptionHeader}-aws-kms-key-id`]: keyId };
}

function isEndpoint(text: string): boolean {
  if (!URL.canParse(text)) return false;
  const { protocol, username, password, search, hash } = new URL(text);
  return /^https?:$/.test(protocol) && username + password + search + hash === '';
}

/**
 * Returns the URL of an object, with every byte that a server could misinterpret percent-encoded.
 */
export function objectUrl(
  { bucket, isVirtualHosted, ...settings }: Bucket,
  region: string,
  key: string,
): URL {
  const root = formatS3Endpoint(settings, region);
  const base = isVirtualHosted ? root.replace('://', `://${bucket}.`) : `${root}/${bucket}`;
  return new URL(`${base}/${key.split('/').map(percentEncode).join('/')}`);
}

export const percentEncode = (text: string): string =>
  encodeURIComponent(text).replace(
    /[!'()*]/g,
    (c) => `%${c.charCodeAt(0).toString(16).toUpperCase()}`,
  );

/** Returns the `s3://` URL in the form that commands accept. */
export const formatBucketUrl = ({ bucket, prefix }: Bucket): string =>
  `s3://${bucket}/${prefix}`.replace(/\/$/, '');

/** Returns the URL and any custom endpoint, for error messages. */
export const describeBucket = (bucket: Bucket): string =>
  formatBucketUrl(bucket) +
  (bucket.endpoint === null ? '' : ` at ${new URL(bucket.endpoint).host}`);
