import { addTimeLeft, findLeases, type LiveLease } from '../../../operations/leases.ts';
import { writeBuffered } from '../../kit/output/buffered-output.ts';
import { status } from '../../kit/output/cli-error.ts';
import { jsonLine } from '../../kit/output/output.ts';
import { formatElapsed, formatTable } from '../../kit/output/table.ts';
import { orNone, parseFilter } from './filter.ts';
import type { LeaseContext } from './options.ts';
import { formatGroups, formatLeakAdvice, groupLeases } from './summary.ts';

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
