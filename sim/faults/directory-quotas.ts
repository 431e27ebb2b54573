// The operator's changes to the quotas of directories.
import { createPrng } from '../../src/base/index.ts';
import { type Path, rootPath } from '../../src/core/paths/index.ts';
import { formatQuotaLimits, toQuotaFile } from '../../src/core/tree/index.ts';
import type { SimCluster } from '../cluster.ts';
import type { PlanStep } from '../plan.ts';

const nativeDirectories = [
  '/',
  '/hot',
  '/hot',
  '/hot/deep',
  '/new',
  '/seq',
  '/seq/b',
  '/eph',
  '/n',
  '/turns/a',
];
const etcdDirectories = ['/', '/etcd', '/etcd', '/etcd', '/etcd/a', '/etcd/c', '/hot'];

/** Sets, changes or removes a quota. The workloads' directories hold a few files, so small maximums refuse many writes. */
export function changeDirectoryQuota(cluster: SimCluster, { choice }: PlanStep): void {
  const { below } = createPrng(choice);
  const view = cluster.findLeader()?.node?.view();
  const existing = view?.quotas.list() ?? [];
  const old = below(3) === 0 ? existing[below(existing.length || 1)] : undefined;
  if (old !== undefined && below(2) === 0) return removeDirectoryQuota(cluster, old.path);
  const directories = cluster.plan.etcd === undefined ? nativeDirectories : etcdDirectories;
  const used = directories.filter((one) => one !== rootPath && view?.directories.has(one as Path));
  const candidates = used.length > 0 && below(4) > 0 ? used : directories;
  const path = old?.path ?? (candidates[below(candidates.length)] as Path);
  const kind = below(3);
  const small = {
    filesMax: kind === 0 ? null : below(4),
    bytesMax: kind === 1 ? null : below(2000),
  };
  // A full root would refuse the writes that show progress.
  const limits = path === rootPath ? { filesMax: 2 ** 30, bytesMax: null } : small;
  cluster.coverageCounts[
    existing.some((one) => one.path === path) ? 'quotasChanged' : 'quotasSet'
  ]++;
  cluster.tryOperatorAction((client) => client.set(toQuotaFile(path), formatQuotaLimits(limits)));
}

export function removeDirectoryQuota(cluster: SimCluster, path: Path): void {
  cluster.coverageCounts.quotasRemoved++;
  cluster.tryOperatorAction((client) => client.delete(toQuotaFile(path)));
}
