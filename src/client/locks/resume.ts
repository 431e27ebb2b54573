// Implements `Namespace.resumeLock`.
import { type CallOptions, checkInteger, checkString } from '../common/index.ts';
import { toLeaseId } from '../data/index.ts';
import type { ClientLeases } from './leases.ts';
import { type Lock, type QueueClient, QueueEntry } from './queue.ts';

export async function resumeLock(
  client: QueueClient,
  leases: ClientLeases,
  noted: Pick<Lock, 'path' | 'token'> & { readonly lease: number },
  options: CallOptions,
): Promise<Lock | null> {
  const { path, token } = noted;
  checkString(path, 'path');
  checkInteger(token, 'token');
  const id = toLeaseId(noted.lease);
  const action = `Cannot renew lease ${id}`;
  const leftMs = await leases.renewOrQueryRemainingMs(action, id, true, options);
  const goodUntilMs = client.clock.now() + (leftMs ?? 0);
  const report = leftMs === null ? null : await leases.getReport(id, options);
  const file = report && (await client.read(path, options)).file;
  if (report === null || file?.created !== token) return null;
  const lease = leases.createHeldLease(id, report.lengthMs, goodUntilMs, true);
  return QueueEntry.resume(client, { path, token }, lease);
}
