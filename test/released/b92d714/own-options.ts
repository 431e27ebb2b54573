// A program of 0.4.0 whose own options have a name that a later release gave to `set`. It is only compiled.
import type { Client, SetOptions } from 'doozer';

type CacheOptions = SetOptions & { ttl: number };

interface RecordOptions extends SetOptions {
  ttl?: number | Date;
}

async function cache(client: Client, path: string, { ttl, ...rest }: CacheOptions): Promise<void> {
  const lease = await client.grant(ttl * 1000);
  await client.set(path, 'x', { ...rest, lease: lease.id });
}

export const forward = (client: Client, options: CacheOptions): Promise<number> =>
  client.set('/cache/a', 'x', options);
export const record: RecordOptions = { ttl: new Date(), ifAbsent: true };
export const remember = (client: Client): Promise<void> =>
  cache(client, '/cache/a', { ttl: 30, ifAbsent: true });
