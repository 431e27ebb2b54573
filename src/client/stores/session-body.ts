// The body of a session's file is `{"generation":G,"session":S}`. An empty body marks a destroyed session.
import { createCipheriv, createHmac } from 'node:crypto';
import { type Compare, when } from '../index.ts';

/** Where @fastify/session keeps the generation, which is the id that the application sees. */
export const metadataKey = '__fastifySessionMetadata';

type Cookie = {
  expires?: Date | string | null;
  originalExpires?: unknown;
  originalMaxAge?: number | null;
  toJSON?(): Cookie;
};
export type Session = { cookie?: Cookie; [metadataKey]?: { generation?: string } };

const ivBytes = 16;
const sign = (key: string, text: string): Buffer => createHmac('sha256', key).update(text).digest();
const crypt = (id: string, iv: Buffer, bytes: Buffer): Buffer =>
  createCipheriv('aes-256-ctr', sign(id, 'key'), iv).update(bytes);

/** Encrypts a generation with the store's id. The result is always the same, so that the cluster can compare it. */
function seal(id: string, generation: string): string {
  if (generation === id) return '';
  const iv = sign(id, `iv ${generation}`).subarray(0, ivBytes);
  return Buffer.concat([iv, crypt(id, iv, Buffer.from(generation))]).toString('base64url');
}

function unseal(id: string, sealed: string): string {
  if (sealed === '') return id;
  const bytes = Buffer.from(sealed, 'base64url');
  return crypt(id, bytes.subarray(0, ivBytes), bytes.subarray(ivBytes)).toString();
}

export const getGeneration = (id: string, session: Session): string =>
  session[metadataKey]?.generation ?? id;

const formatStart = (id: string, generation: string): string =>
  `{"generation":"${seal(id, generation)}",`;

export function formatBody(id: string, session: Session): string {
  const metadata = session[metadataKey] && { ...session[metadataKey], generation: undefined };
  const data = JSON.stringify({ ...session, [metadataKey]: metadata });
  return `${formatStart(id, getGeneration(id, session))}"session":${data}}`;
}

/** Returns `null` for a destroyed session. A damaged one counts as that, or its visitor could never log in again. */
export function parseBody(id: string, text: string): Session | null {
  try {
    const { generation, session } = JSON.parse(text) as { generation: string; session: Session };
    if (session[metadataKey]) session[metadataKey].generation = unseal(id, generation);
    return session;
  } catch {
    return null;
  }
}

/** Returns compares that hold if the file has a session of this generation, whatever its data. */
export function whenLive(path: string, id: string, generation: string): Compare[] {
  const start = formatStart(id, generation);
  return [when.value(path, '>', start), when.value(path, '<', `${start}~`)];
}

/** Returns a text that differs if the session has changed, apart from the time that a rolling cookie gains. */
export function fingerprint(session: Session): string {
  const { cookie } = session;
  const { expires, originalExpires, originalMaxAge, ...options } =
    cookie?.toJSON?.() ?? cookie ?? {};
  // express-session derives the age from the clock, so it varies by a millisecond.
  const life = originalMaxAge ? Math.round(originalMaxAge / 1000) : expires;
  return JSON.stringify({ ...session, cookie: [life, options] });
}
