// Requests credentials from a provider, and validates what it returns.
import { ClusterError, trimBlanks } from '../../base/index.ts';
import { storeRefusedError, storeUnreachableError } from './store-errors.ts';
import { type Fetch, fetchText } from './web.ts';
import { findText, parseXml } from './xml.ts';

export type Credentials = {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken: string | undefined;
  /** The expiry time, or `null` if unknown. */
  readonly expiresAtMs: number | null;
  /** Where the credentials were found, for error messages. */
  readonly source: string;
};

export function createCredentials(
  source: string,
  accessKeyId = '',
  secretAccessKey = '',
  sessionToken = '',
): Credentials | null {
  const [id, secret] = [trimBlanks(accessKeyId), trimBlanks(secretAccessKey)];
  if (id === '' && secret === '') return null;
  if (id === '' || secret === '')
    throw storeRefusedError(`incomplete S3 credentials: set both ${source}`);
  return {
    accessKeyId: id,
    secretAccessKey: secret,
    sessionToken: trimBlanks(sessionToken) || undefined,
    expiresAtMs: null,
    source,
  };
}

/** Returns the body of a successful response. Without `send`, the request bypasses any proxy. */
export async function fetchFromProvider(
  source: string,
  url: string,
  ms: number,
  init: RequestInit,
  send: Fetch = fetch,
): Promise<string> {
  const failed = `cannot fetch S3 credentials for ${source}`;
  let response: Awaited<ReturnType<typeof fetchText>>;
  try {
    response = await fetchText(url, { ...init, signal: AbortSignal.timeout(ms) }, send);
  } catch (error) {
    throw error instanceof ClusterError
      ? error
      : storeUnreachableError(`${failed}: no response`, error);
  }
  if (response.status === 200) return response.text;
  const reason = findText(parseXml(response.text), 'Code') ?? `status ${response.status}`;
  throw response.status >= 500 || response.status === 429 || reason.startsWith('Throttling')
    ? storeUnreachableError(`${failed}: the provider responded with ${reason}`)
    : storeRefusedError(`${failed}: the provider refused with ${reason}`);
}

export function parseCredentialsJson(source: string, text: string): Credentials {
  let fields: unknown;
  try {
    fields = JSON.parse(text);
  } catch {
    fields = null;
  }
  return requireCredentials(
    source,
    typeof fields === 'object' && fields !== null ? { ...fields } : {},
  );
}

export function requireCredentials(
  source: string,
  fields: Readonly<Record<string, unknown>>,
): Credentials {
  const field = (name: string): string | undefined =>
    typeof fields[name] === 'string' ? fields[name] : undefined;
  const token = field('SessionToken') ?? field('Token');
  const given = createCredentials(source, field('AccessKeyId'), field('SecretAccessKey'), token);
  if (given === null) throw storeRefusedError(`${source} returned no S3 credentials`);
  const endsMs = Date.parse(field('Expiration') ?? '');
  return { ...given, expiresAtMs: Number.isNaN(endsMs) ? null : endsMs };
}
