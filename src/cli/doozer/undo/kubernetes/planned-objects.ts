// Finds the Kubernetes objects that a plan writes, and the owner references between them.
import { formatCount } from '../../../../base/index.ts';
import { isInEtcd } from '../../../../core/paths/index.ts';
import type { FilePlan } from '../../../../operations/undo/plan.ts';
import { isOpaque, type ObjectMetadata, parseMetadata } from './objects.ts';

export type PlannedObject = {
  readonly path: string;
  /** The revision that created the file, which decides the order of the writes. */
  readonly created: number;
  /** `null` if the object is opaque. */
  readonly metadata: ObjectMetadata | null;
  /** True if the object is now missing, or another one has taken its name. */
  readonly isRestored: boolean;
};

/** The planned objects of one Kubernetes cluster. */
export class PlannedObjects {
  /** The directory of the API server's --etcd-prefix. */
  readonly root: string;
  readonly all: PlannedObject[] = [];
  readonly byUid = new Map<string, PlannedObject>();

  constructor(root: string) {
    this.root = root;
  }

  add(object: PlannedObject): void {
    this.all.push(object);
    if (object.metadata !== null) this.byUid.set(object.metadata.uid, object);
  }

  /** Returns the owners of `object` that were deleted, and that the plan restores. */
  listRestoredOwners({ metadata }: PlannedObject): PlannedObject[] {
    return (metadata?.owners ?? []).flatMap(({ uid }) => {
      const owner = this.byUid.get(uid);
      return owner?.isRestored ? [owner] : [];
    });
  }

  /** Returns the objects that are to stay, although the collector may remember an owner as deleted. */
  listEndangered(): PlannedObject[] {
    return this.all.filter(
      (object) => !object.metadata?.isTerminating && this.listRestoredOwners(object).length > 0,
    );
  }
}

/** Recognises objects by their values, so it does not matter how they were selected. */
export async function findPlannedObjects({ bodies, changes }: FilePlan): Promise<PlannedObjects[]> {
  const clusters = new Map<string, PlannedObjects>();
  for (const { current, past, path } of changes) {
    if (past === null || !isInEtcd(path)) continue;
    const body = await bodies.read(past.body);
    const metadata = parseMetadata(body);
    if (metadata === null && !isOpaque(body)) continue;
    const currentUid = current && parseMetadata(await bodies.read(current.body))?.uid;
    const isReplaced = metadata !== null && currentUid !== undefined && currentUid !== metadata.uid;
    const root = findRoot(path);
    const objects = clusters.getOrInsertComputed(root, () => new PlannedObjects(root));
    objects.add({
      path,
      created: past.created,
      metadata,
      isRestored: current === null || isReplaced,
    });
  }
  return [...clusters.values()];
}

/** Assumes a prefix such as /registry, /tenant/registry or /kubernetes.io. */
const findRoot = (path: string): string =>
  /^\/etcd\/[^/]+(\/registry(?=\/[^/]+\/))?/.exec(path)?.[0] ?? path;

export const formatObjectCount = (count: number): string => formatCount(count, 'Kubernetes object');
