import { instanceFile, type ServiceFile, type ServiceTable } from '../../core/services/index.ts';
import type { Registrations } from './registrations.ts';
import type { TableCluster } from './table-format.ts';

/**
 * The routes and static instances that an earlier cluster had, and the current one has never had.
 * No program writes these files again, so the gateway may have the last copy.
 */
export class InheritedFiles {
  readonly byPath = new Map<string, ServiceFile>();

  add(files: readonly ServiceFile[]): void {
    for (const file of files) this.byPath.set(file.path, file);
  }

  /** A cluster that was founded again inherits `permanent`. One with another name inherits nothing. */
  switchCluster(from: TableCluster, to: TableCluster, permanent: readonly ServiceFile[]): void {
    if (from.name !== to.name) this.byPath.clear();
    else if (from.id !== to.id && from.id !== '') this.add(permanent);
  }

  /** The cluster has written or deleted this file, which replaces the inherited one for good. */
  supersede(path: string): void {
    this.byPath.delete(path);
  }

  /** Returns the cluster's listing of `prefix` with the inherited files that it lacks. */
  complete(listed: readonly ServiceFile[], prefix: string): readonly ServiceFile[] {
    for (const { path } of listed) this.supersede(path);
    return [...listed, ...[...this.byPath.values()].filter(({ path }) => path.startsWith(prefix))];
  }
}

export function listStaticFiles(
  services: ServiceTable,
  registrations: Registrations,
): ServiceFile[] {
  const statics = [...registrations.all].filter(({ instance }) => instance.isStatic);
  const paths = new Set<string>(statics.map(({ id, service }) => instanceFile(service, id)));
  return [...services.files()].filter(({ lease, path }) => !lease && paths.has(path));
}
