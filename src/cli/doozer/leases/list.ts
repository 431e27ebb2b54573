import { limits } from '../../../base/index.ts';
import type { Client } from '../../../client/index.ts';
import type { LeaseEntry } from '../../../protocol/native/index.ts';
import { writeBuffered } from '../../kit/output/buffered-output.ts';
import { status } from '../../kit/output/cli-error.ts';
import { jsonLine } from '../../kit/output/output.ts';
import { formatElapsed, formatTable } from '../../kit/output/table.ts';
import { findLeases, orNone, parseFilter } from './filter.ts';
import type { LeaseContext } from './options.ts';
import { formatGroups, formatLeakAdvice, groupLeases } from './summary.ts';

type LiveLease = LeaseEntry & { readonly leftMs: number };

/** Runs `doozer lease list`. */
export async function listLeases(context: LeaseContext): Promise<number> {
  const { connect, options, isJson, printNotice, terminal } = context;
  const filter = parseFilter(context);
  const client = await connect();
  const found = await findLeases(client, filter);
  const live = options.summary ? [] : await addTimeLeft(client, found);
  const groups = groupLeases(options.summary ? found : live);
  const [largest] = groups;
  if (largest === undefined) printNotice('doozer: no leases found');
  else if (isJson) await writeBuffered(terminal, (options.summary ? groups : live).map(jsonLine));
  else if (options.summary) {
    await writeBuffered(terminal, [formatGroups(groups), '\n', formatLeakAdvice(largest, filter)]);
  } else await writeBuffered(terminal, [formatLeases(live), '\n', formatGroups(groups)]);
  return status.done;
}

/** Asks the leader for the remaining times, and drops the leases that have ended meanwhile. */
async function addTimeLeft(client: Client, leases: readonly LeaseEntry[]): Promise<LiveLease[]> {
  const live: LiveLease[] = [];
  for (let from = 0; from < leases.length; from += limits.keepAliveLeasesMax) {
    const batch = leases.slice(from, from + limits.keepAliveLeasesMax);
    const ids = batch.map(({ id }) => id);
    const times = await client.admin.leftOf(ids, false);
    for (const [i, lease] of batch.entries()) {
      const leftMs = times[i] ?? 0;
      if (leftMs > 0) live.push({ ...lease, leftMs });
    }
  }
  return live;
}

const formatLeases = (leases: readonly LiveLease[]): string =>
  formatTable([
    ['ID', 'KIND', 'OWNER', 'FROM', 'LENGTH', 'LEFT', 'FILES', 'FIRST FILE'],
    ...leases.map((lease) => [
      String(lease.id),
      lease.etcdId === null ? lease.kind : `${lease.kind}:${lease.etcdId}`,
      orNone(lease.owner),
      orNone(lease.address),
      formatElapsed(lease.lengthMs),
      formatElapsed(lease.leftMs),
      String(lease.files),
      orNone(lease.firstPath),
    ]),
  ]);
