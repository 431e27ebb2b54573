import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { limits, sameBytes, utf8 } from '../../base/index.ts';
import type { ObjectStore } from '../interfaces/index.ts';
import { storeRefusedError } from './store-errors.ts';

/** Some servers list a new object only after a moment. */
const listAttempts = 5;

/**
 * Writes an object, reads it back and finds it by listing, as a restore would. A server is also sent
 * an object of the largest size.
 *
 * @throws ERR_STORE_REFUSED, ERR_STORE_UNREACHABLE
 */
export async function verifyStore(store: ObjectStore, retryMs = 500): Promise<void> {
  const name = `probe/${randomUUID()}`;
  const body = utf8(name);
  const written = [name];
  try {
    await store.create(name, body);
    const found = await store.read(name);
    if (found === null || !sameBytes(found, body))
      throw storeRefusedError(
        `Cannot use ${store.name}: it did not return an object that was just written`,
      );
    for (let attempt = 1; !(await isListed(store, name)); attempt++) {
      if (attempt === listAttempts)
        throw storeRefusedError(
          `Cannot use ${store.name}: its listing omits an object that was just written, so a restore would not find the backup; check the endpoint and the addressing style`,
        );
      await sleep(retryMs);
    }
    if (store.mayLimitUploads) {
      written.push(`${name}-large`);
      await store.create(`${name}-large`, new Uint8Array(limits.storeUploadBytesMax));
    }
  } finally {
    // Permission to delete is optional.
    await store.remove(written).catch(() => {});
  }
}

async function isListed(store: ObjectStore, name: string): Promise<boolean> {
  for await (const object of store.list('probe/')) {
    if (object.name === name) return (await store.listTopDirectories()).includes('probe');
  }
  return false;
}
