import { type ClusterError, trimBlanks } from '../../../base/index.ts';
import { storeRefusedError, storeUnreachableError } from '../store-errors.ts';

/** Credentials in the form that AWS's SDK returns. */
export type Identity = {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string | undefined;
  readonly expiration?: Date | undefined;
};

export type Credentials = {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  /** Empty for permanent keys. */
  readonly sessionToken: string;
  /** `Infinity` if the source names no time. */
  readonly expiresAtMs: number;
  /** Where the credentials were found, for error messages. */
  readonly source: string;
};

const describeFailure = (source: string, reason: string): string =>
  `cannot get S3 credentials from ${source}: ${reason}`;

export const refusal = (source: string, reason: string): ClusterError =>
  storeRefusedError(describeFailure(source, reason));

export const outage = (source: string, reason: string): ClusterError =>
  storeUnreachableError(describeFailure(source, reason));

/** @throws ERR_STORE_REFUSED if a value cannot be sent in a header. */
export function toCredentials(source: string, identity: Identity): Credentials {
  const accessKeyId = trimBlanks(identity.accessKeyId);
  const sessionToken = trimBlanks(identity.sessionToken ?? '');
  if (/[^ -~\xa0-\xff]/.test(accessKeyId + sessionToken))
    throw refusal(source, 'the access key or the session token has an invalid character');
  const secretAccessKey = trimBlanks(identity.secretAccessKey);
  const expiresAtMs = identity.expiration?.getTime() || Infinity;
  return { accessKeyId, secretAccessKey, sessionToken, expiresAtMs, source };
}

/** Reads the JSON of a process or a container's endpoint. Returns `null` if a key is missing. */
export function toIdentity(
  fields: Readonly<Record<string, unknown>>,
  tokenField: 'SessionToken' | 'Token',
): Identity | null {
  const read = (key: string): string => (typeof fields[key] === 'string' ? fields[key] : '');
  const accessKeyId = read('AccessKeyId');
  const secretAccessKey = read('SecretAccessKey');
  if (accessKeyId === '' || secretAccessKey === '') return null;
  const expiration = new Date(read('Expiration'));
  return { accessKeyId, secretAccessKey, sessionToken: read(tokenField), expiration };
}
