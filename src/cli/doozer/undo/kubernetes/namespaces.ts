// Where kube-apiserver stores a namespace and its objects, with its default --etcd-prefix.
import { truncateForMessage } from '../../../../base/index.ts';
import type { PastChange } from '../../../../protocol/native/index.ts';
import { CliError } from '../../../kit/output/cli-error.ts';

const registry = '/etcd/registry';

export const namespacePath = (name: string): string => `${registry}/namespaces/${name}=`;

export const isNamespacePath = (path: string): boolean =>
  path.startsWith(`${registry}/namespaces/`);

/** Services and custom resources have two names before the namespace, and other objects have one. */
export function listNamespaceGlobs(name: string): string[] {
  if (/^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/.test(name))
    return [namespacePath(name), `${registry}/*/${name}/*`, `${registry}/*/*/${name}/*`];
  throw new CliError(
    `Error: invalid --kubernetes-namespace ${JSON.stringify(truncateForMessage(name))}: expected a name of lower-case letters, digits and hyphens`,
  );
}

/** The key of such an object is GROUP/PLURAL/NAME, and only a group contains a dot. */
export function isClusterScopedCustomResource(path: string): boolean {
  const names = path.slice(registry.length + 1).split('/');
  return names.length === 3 && names[0]?.includes('.') === true;
}

/** Looks for `status.phase` in a namespace that is stored as protobuf or JSON. */
export function isTerminating(namespace: Uint8Array): boolean {
  const bytes = Buffer.from(namespace);
  return bytes.includes('\n\x0bTerminating') || bytes.includes('"phase":"Terminating"');
}

/** Returns the revision before the latest deletion of a namespace began, given the changes to its key. */
export async function findRevisionBeforeDeletion(
  changes: AsyncIterable<PastChange>,
): Promise<number | null> {
  let lastActive: number | null = null;
  let found: number | null = null;
  for await (const { previous, revision } of changes) {
    if (!previous?.body) lastActive = null;
    else if (isTerminating(previous.body)) found = lastActive;
    else lastActive = revision - 1;
  }
  return found;
}
