// Finds the restored objects whose owners are neither in the plan nor in the store.
import { ClusterError, limits } from '../../../../base/index.ts';
import type { Client } from '../../../../client/index.ts';
import { etcdKeyToPath } from '../../../../core/paths/index.ts';
import { isOpaque, type OwnerReference, parseMetadata } from './objects.ts';
import type { PlannedObjects } from './planned-objects.ts';

export type Orphan = { readonly path: string; readonly owner: OwnerReference };

/** An owner whose absence cannot be verified counts as present. */
export async function findOrphans(client: Client, objects: PlannedObjects): Promise<Orphan[]> {
  const opaqueNames = new Set(
    objects.all.flatMap(({ metadata, path }) => (metadata === null ? [getFileName(path)] : [])),
  );
  const isMissingByUid = new Map<string, boolean>();
  async function isMissing(owner: OwnerReference, namespace: string): Promise<boolean> {
    const { name, uid } = owner;
    if (objects.byUid.has(uid) || opaqueNames.has(toFileName(name))) return false;
    if (!isMissingByUid.has(uid) && isMissingByUid.size < limits.undoOwnerLookupsMax)
      isMissingByUid.set(uid, !(await mayExist(client, objects.root, namespace, owner)));
    return isMissingByUid.get(uid) ?? false;
  }
  const orphans: Orphan[] = [];
  for (const { isRestored, metadata, path } of objects.all) {
    const owner = metadata?.owners[0];
    if (!isRestored || !metadata || !owner || metadata.isTerminating) continue;
    // The collector leaves an object alone while any of its owners exists.
    let isOrphan = true;
    for (const each of metadata.owners) isOrphan &&= await isMissing(each, metadata.namespace);
    if (isOrphan) orphans.push({ path, owner });
  }
  return orphans;
}

const getFileName = (path: string): string => path.slice(path.lastIndexOf('/') + 1);

const toFileName = (name: string): string =>
  getFileName(etcdKeyToPath(`/${Buffer.from(name).toString('latin1')}`));

/** A reference has neither the owner's resource nor its scope, so this tries every form of key. */
async function mayExist(
  client: Client,
  root: string,
  namespace: string,
  { name, uid }: OwnerReference,
): Promise<boolean> {
  const namespaced = namespace === '' ? [] : [`*/${namespace}`, `*/*/${namespace}`];
  try {
    for (const directory of [...namespaced, '*', '*/*']) {
      for await (const { body } of client.walk(`${root}/${directory}/${toFileName(name)}`))
        if (isOpaque(body) || parseMetadata(body)?.uid === uid) return true;
    }
    return false;
  } catch (error) {
    if (error instanceof ClusterError) return true;
    throw error;
  }
}
