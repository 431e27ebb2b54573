import { limits } from '../../../../base/index.ts';
import { accessDirectory, joinPath } from '../../../../core/paths/index.ts';
import {
  fileAt,
  formatEtcdPermission,
  getEtcdAuth,
  listNames,
  rootName,
  type Scan,
  scanEach,
} from '../../../../core/tree/index.ts';
import { parseAccess } from '../../../../protocol/index.ts';
import { type ReportContext, truncateText } from './context.ts';
import { Pager } from './pager.ts';
import type { AccessRow, ReportQuery, RowPage } from './types.ts';

/** Lists the named clients, and the users and roles of the etcd API. Only operators may see them. */
export function* listAccess(
  context: ReportContext,
  { search }: ReportQuery,
): Scan<RowPage<AccessRow>> {
  const pager = new Pager<() => AccessRow>({ search });
  const add = (kind: AccessRow['kind'], name: string, describe: () => readonly string[]): true => {
    if (pager.matchesSearch(() => [kind, name]))
      pager.add(`${name} ${kind}`, () => ({
        kind,
        name: truncateText(name),
        permissions: truncateText(describe().join(', ')),
      }));
    return true;
  };
  yield* scanEach(listNames(context.view, accessDirectory), null, (name) =>
    add('client', name, () => describeClient(context, name)),
  );
  const { users, roles } = getEtcdAuth(context.state);
  for (const user of users) {
    add('etcd user', user.name, () => user.roles.map((role) => `role ${role}`));
    yield 1;
  }
  for (const { name, permissions } of roles) {
    add('etcd role', name, () =>
      name === rootName
        ? ['everything']
        : permissions.slice(0, limits.webReportTextMax).map(formatEtcdPermission),
    );
    yield 1;
  }
  return pager.toPage((toRow) => toRow());
}

function describeClient({ view }: ReportContext, name: string): string[] {
  const file = fileAt(view, joinPath(accessDirectory, name));
  const { read = [], write = [] } = (file && parseAccess(file.body)) ?? {};
  return [...read.map((glob) => `read ${glob}`), ...write.map((glob) => `read and write ${glob}`)];
}
