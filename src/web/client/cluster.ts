// The programs, clients and accounts of the Cluster page.
import { limits, must } from '../../base/index.ts';
import type { Client } from '../../client/index.ts';
import {
  instanceFile,
  parseInstance,
  parseWeight,
  singletonId,
  weightFile,
} from '../../core/services/index.ts';
import { formatEtcdPermission, rootName } from '../../core/tree/index.ts';
import { listNamedClients, readEtcdAuth } from '../../operations/access.ts';
import { groupByClient } from '../../operations/clients.ts';
import { ignoreErrors } from '../../operations/errors.ts';
import { type FoundQueue, findQueues } from '../../operations/locks/find-locks.ts';
import { describeJobAttention, readJobAttention } from '../../operations/status/job-attention.ts';
import type { AccessRow, ClientRow, ProgramRow, ReportQuery, RowPage } from '../reports/types.ts';
import { readVisibleLeases, toLockRow } from './locks.ts';
import { Pager, toSortKey, truncateText } from './pager.ts';
import {
  cacheByCost,
  cacheByRevision,
  ignoreDenial,
  type ReportReader,
  type ReportSource,
} from './report-source.ts';

export function openCluster(source: ReportSource): ReportReader {
  const { client, isRestricted } = source;
  const readPrograms = cacheByRevision(client, () => listRuns(source));
  const readJobs = cacheByCost(() => readJobAttention(client, Date.now()));
  const readAccounts = cacheByRevision(client, () => listAccounts(client));
  return async (query) => {
    const [programs, attention] = await Promise.all([readPrograms(), readJobs()]);
    const jobs = describeJobAttention(attention);
    // Like `doozer clients` and `doozer access`, the other lists need the operator's secret.
    if (isRestricted) return { name: 'cluster', programs, jobs, page: null, access: null };
    const access = new Pager<AccessRow>({ search: query.search });
    for (const row of await readAccounts())
      if (access.matchesSearch(() => [row.kind, row.name]))
        access.add(`${row.name} ${row.kind}`, row);
    return {
      name: 'cluster',
      programs,
      jobs,
      page: await listClients(client, query),
      access: access.toPage((row) => row),
    };
  };
}

async function listRuns(source: ReportSource): Promise<RowPage<ProgramRow>> {
  const { client } = source;
  const maySeeLease = await readVisibleLeases(source);
  const pager = new Pager<FoundQueue>();
  for (const queue of (await findQueues(client, '/run/*/lock').catch(ignoreDenial))?.queues ?? [])
    if (queue.first.kind === 'program') pager.add(queue.id, queue);
  const page = pager.toPage(async (queue): Promise<ProgramRow> => {
    const [, , name = ''] = queue.first.lock.split('/');
    return {
      name,
      instance: await readInstanceOfRun(client, name, queue),
      lock: toLockRow(queue, maySeeLease),
    };
  });
  return { ...page, rows: await Promise.all(page.rows) };
}

async function readInstanceOfRun(
  client: Client,
  name: string,
  { first }: FoundQueue,
): Promise<ProgramRow['instance']> {
  const read = (path: string) =>
    client.get(path).catch(ignoreErrors('ERR_ACCESS_DENIED', 'ERR_IS_DIRECTORY'));
  const [file, weight] = await Promise.all(
    [instanceFile, weightFile].map((toFile) => read(toFile(name, singletonId))),
  );
  // A file on another lease says nothing about the current holder.
  const instance = file?.lease === first.file.lease ? parseInstance(file.body) : '';
  if (typeof instance === 'string') return null;
  const { address, reason, state } = instance;
  return {
    address,
    reason: truncateText(reason),
    status: weight && parseWeight(weight.body) === 0 ? 'out' : state,
  };
}

/** Groups this node's connections. The groups with the most connections come first. */
async function listClients({ admin }: Client, query: ReportQuery): Promise<RowPage<ClientRow>> {
  const pager = new Pager<ClientRow>(query);
  for (const [key, group] of groupByClient(await admin.connections())) {
    const { address, protocol, program, name } = must(group[0], 'a group has a connection');
    if (!pager.matchesSearch(() => [address, protocol, program, name])) continue;
    const sum = (field: 'requests' | 'waits' | 'unsentBytes'): number =>
      group.reduce((total, one) => total + one[field], 0);
    const counts = {
      connections: group.length,
      requests: sum('requests'),
      waits: sum('waits'),
      unsentBytes: sum('unsentBytes'),
    };
    pager.add(toSortKey(Number.MAX_SAFE_INTEGER - group.length) + key, {
      address,
      protocol,
      program,
      name,
      ...counts,
    });
  }
  return pager.toPage((row) => row);
}

async function listAccounts(client: Client): Promise<AccessRow[]> {
  const [clients, { roles, users }] = await Promise.all([
    listNamedClients(client),
    readEtcdAuth(client),
  ]);
  const toRow = (
    kind: AccessRow['kind'],
    name: string,
    permissions: readonly string[],
  ): AccessRow => ({
    kind,
    name: truncateText(name),
    permissions: truncateText(permissions.join(', ')),
  });
  return [
    ...clients.map(({ name, permissions }) =>
      toRow('client', name, [
        ...(permissions?.read ?? []).map((glob) => `read ${glob}`),
        ...(permissions?.write ?? []).map((glob) => `read and write ${glob}`),
      ]),
    ),
    ...Array.from(users, (user) =>
      toRow(
        'etcd user',
        user.name,
        user.roles.map((role) => `role ${role}`),
      ),
    ),
    ...Array.from(roles, ({ name, permissions }) =>
      toRow(
        'etcd role',
        name,
        name === rootName
          ? ['everything']
          : permissions.slice(0, limits.webReportTextMax).map(formatEtcdPermission),
      ),
    ),
  ];
}
