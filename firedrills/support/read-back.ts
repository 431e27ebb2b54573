import type { DoozerResponse } from '../../src/protocol/legacy/index.ts';
import { type AcknowledgedWrite, DoozerClient, verbs } from './doozer-client.ts';

/** The maximum number of attempts per read. Each rejection takes five seconds. */
const triesMax = 6;
/** The number of concurrent reads. */
const concurrency = 256;

/**
 * Verifies every acknowledged write with a linearizable read through one node, and returns their
 * number. Paths are unique, so each file must be exactly as written.
 */
export async function verifyAcknowledged(
  address: string,
  acknowledged: readonly AcknowledgedWrite[],
): Promise<number> {
  const client = await DoozerClient.connect(address, 2000);
  try {
    for (let at = 0; at < acknowledged.length; at += concurrency) {
      const batch = acknowledged.slice(at, at + concurrency);
      await Promise.all(batch.map((write) => check(client, write)));
    }
  } finally {
    client.close();
  }
  return acknowledged.length;
}

async function check(client: DoozerClient, { path, value, rev }: AcknowledgedWrite): Promise<void> {
  const response = await readWithRetry(client, path);
  const found = Buffer.from(response.value ?? []).toString();
  if (response.rev === rev && found === value) return;
  throw new Error(
    `Lost an acknowledged write: ${path} was "${value}" at revision ${rev}, and is "${found}" at ${response.rev}`,
  );
}

/**
 * Retries, because a node too busy to confirm the latest revision rejects the read. That is not
 * data loss.
 */
async function readWithRetry(client: DoozerClient, path: string): Promise<DoozerResponse> {
  for (let tries = 1; ; tries++) {
    const response = await client.request({ verb: verbs.get, path }, 10_000);
    if (response.errCode === null) return response;
    if (tries === triesMax) throw new Error(`Cannot read ${path}: ${response.errDetail}`);
  }
}
