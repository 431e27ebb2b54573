import {
  instanceFile,
  parseInstance,
  parseWeight,
  singletonId,
  weightFile,
} from '../../../../core/services/index.ts';
import type { Scan } from '../../../../core/tree/index.ts';
import { listAccess } from './access.ts';
import { type ReportContext, truncateText } from './context.ts';
import { type StoredQueue, scanProgramLocks, toLockRow } from './lock-queues.ts';
import { Pager, toSortKey } from './pager.ts';
import type { ClientRow, ProgramRow, Report, ReportQuery, RowPage } from './types.ts';

export function* reportCluster(context: ReportContext, query: ReportQuery): Scan<Report> {
  const programs = yield* listPrograms(context);
  // Like `doozer clients`, the list needs the operator's secret.
  const page = context.scope === null ? yield* listClients(context, query) : null;
  const access = context.scope === null ? yield* listAccess(context, query) : null;
  return { name: 'cluster', programs, page, access };
}

function* listPrograms(context: ReportContext): Scan<RowPage<ProgramRow>> {
  const pager = new Pager<ProgramRow>();
  for (const queue of (yield* scanProgramLocks(context)).values()) {
    yield 1;
    const [, , name = ''] = queue.first.lock.split('/');
    const instance = readInstance(context, name, queue);
    pager.add(name, { name, instance, lock: yield* toLockRow(context, queue) });
  }
  return pager.toPage((row) => row);
}

function readInstance(
  { view }: ReportContext,
  name: string,
  { first }: StoredQueue,
): ProgramRow['instance'] {
  const file = view.files.get(instanceFile(name, singletonId));
  // A file on another lease says nothing about the current holder.
  const instance = file?.lease === first.file.lease ? parseInstance(file.body) : '';
  if (typeof instance === 'string') return null;
  const weight = view.files.get(weightFile(name, singletonId));
  const isOut = weight !== undefined && parseWeight(weight.body) === 0;
  const { address, reason, state } = instance;
  return { address, reason: truncateText(reason), status: isOut ? 'out' : state };
}

/** Groups this node's connections. The groups with the most connections come first. */
function* listClients(
  { connections }: ReportContext,
  query: ReportQuery,
): Scan<RowPage<ClientRow>> {
  const groups = new Map<string, ClientRow>();
  for (const { address, protocol, program, name, requests, waits, unsentBytes } of connections()) {
    const key = JSON.stringify([address, protocol, program, name]);
    const sum = groups.get(key);
    groups.set(key, {
      ...{ address, protocol, program, name },
      connections: 1 + (sum?.connections ?? 0),
      requests: requests + (sum?.requests ?? 0),
      waits: waits + (sum?.waits ?? 0),
      unsentBytes: unsentBytes + (sum?.unsentBytes ?? 0),
    });
    yield 4;
  }
  const pager = new Pager<ClientRow>(query);
  for (const [key, row] of groups) {
    if (pager.matchesSearch(() => [row.address, row.protocol, row.program, row.name])) {
      pager.add(toSortKey(Number.MAX_SAFE_INTEGER - row.connections) + key, row);
    }
    yield 2;
  }
  return pager.toPage((row) => row);
}
