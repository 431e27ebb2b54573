import { promisify } from 'node:util';
import type { SharedSessionStore } from '../../src/client/stores/index.ts';
import { sharedMs } from './records.ts';

const lifeMs = 60_000;

/** Logs in, changes the session, and logs out beside another request. Returns the first wrong result, or `null`. */
export async function runSession(store: SharedSessionStore, id: string): Promise<string | null> {
  const startMs = sharedMs();
  const get = promisify<string, { visits: number } | null>(store.get.bind(store));
  const set = promisify<string, object, void>(store.set.bind(store));
  const cookie = { originalMaxAge: lifeMs, expires: new Date(Date.now() + lifeMs) };
  await set(id, { cookie, visits: 1 });
  for (const visits of [1, 2]) {
    const session = await get(id);
    if (sharedMs() - startMs > lifeMs / 2) throw new Error('the session may have expired');
    if (session?.visits !== visits)
      return `a session has ${session?.visits ?? 'no'} visits instead of ${visits}`;
    if (visits === 2) await promisify<string, void>(store.destroy.bind(store))(id);
    session.visits++;
    await set(id, session);
  }
  return (await get(id)) === null ? null : 'a session has returned after its logout';
}
