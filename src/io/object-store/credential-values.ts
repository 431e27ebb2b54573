// Requests credentials from a provider, and validates what it returns.
import { ClusterError, trimmed } from '../../base/index.ts';
import { refused, unreachable } from './failure.ts';
import { type Fetch, fetchText } from './web.ts';
import { parseXml, textIn } from './xml.ts';

export type Credentials = {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken: string | undefined;
  /** The expiry time, or `null` if unknown. */
  readonly endsMs: number | null;
  /** Where the credentials were found, for error messages. */
  readonly source: string;
};

export function keys(
  source: string,
  accessKeyId = '',
  secretAccessKey = '',
  sessionToken = '',
): Credentials | null {
  const [id, secret] = [trimmed(accessKeyId), trimmed(secretAccessKey)];
  if (id === '' && secret === '') return null;
  if (id === '' || secret === '') throw refused(`incomplete S3 credentials: set both ${source}`);
  return {
    accessKeyId: id,
    secretAccessKey: secret,
    sessionToken: trimmed(sessionToken) || undefined,
    endsMs: null,
    source,
  };
}

/** Returns the body of a successful response. Without `send`, the request bypasses any proxy. */
export async function ask(
  source: string,
  url: string,
  ms: number,
  init: RequestInit,
  send: Fetch = fetch,
): Promise<string> {
  const failed = `cannot fetch S3 credentials for ${source}`;
  let answer: Awaited<ReturnType<typeof fetchText>>;
  try {
    answer = await fetchText(url, { ...init, signal: AbortSignal.timeout(ms) }, send);
  } catch (error) {
    throw error instanceof ClusterError ? error : unreachable(`${failed}: no response`, error);
  }
  if (answer.status === 200) return answer.text;
  const why = textIn(parseXml(answer.text), 'Code') ?? `status ${answer.status}`;
  throw answer.status >= 500 || answer.status === 429 || why.startsWith('Throttling')
    ? unreachable(`${failed}: the provider responded with ${why}`)
    : refused(`${failed}: the provider refused with ${why}`);
}

export function fromJson(source: string, text: string): Credentials {
  let found: unknown;
  try {
    found = JSON.parse(text);
  } catch {
    found = null;
  }
  return complete(source, typeof found === 'object' && found !== null ? { ...found } : {});
}

export function complete(source: string, found: Readonly<Record<string, unknown>>): Credentials {
  const word = (name: string): string | undefined =>
    typeof found[name] === 'string' ? found[name] : undefined;
  const token = word('SessionToken') ?? word('Token');
  const given = keys(source, word('AccessKeyId'), word('SecretAccessKey'), token);
  if (given === null) throw refused(`${source} returned no S3 credentials`);
  const endsMs = Date.parse(word('Expiration') ?? '');
  return { ...given, endsMs: Number.isNaN(endsMs) ? null : endsMs };
}
