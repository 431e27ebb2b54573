import { randomUUID } from 'node:crypto';
import { utf8 } from '../../base/index.ts';
import type { ObjectStore } from '../interfaces/index.ts';

/** Whether of two claims of one name the second one loses. Some servers and file systems overwrite instead. */
export async function holdsClaims(store: ObjectStore): Promise<boolean> {
  const name = `probe/${randomUUID()}`;
  try {
    return (await store.claim(name, utf8('first'))) && !(await store.claim(name, utf8('second')));
  } finally {
    // Who may not remove leaves a few bytes behind.
    await store.remove([name]).catch(() => {});
  }
}
