// The output of `etcdctl get -w json`, which has base64 keys and values and omits empty fields.
import { etcdDirectory, etcdKeyToPath } from '../../../core/paths/index.ts';
import { formatFileCount } from '../../../operations/files/listing.ts';
import type { DocumentCollector } from './collector.ts';
import { decodeBase64, InputError, toText } from './format.ts';
import { findProperty, type JsonNode } from './json-tree.ts';

/**
 * An export of files with the same names does not match, because it has neither numbers nor lists.
 * etcd's JSON gateway prints the same fields, with the numbers as strings.
 */
export function isEtcdctlOutput(root: JsonNode): boolean {
  const header = findProperty(root, 'header');
  const term = header && findProperty(header, 'raft_term');
  if (term === undefined) return false;
  return term.type === 'number' || findProperty(root, 'kvs')?.type === 'array';
}

export function readEtcdctlOutput(root: JsonNode, collector: DocumentCollector): void {
  const items = findProperty(root, 'kvs')?.children ?? [];
  let leased = 0;
  for (const item of items) {
    const [key, value, lease] = ['key', 'value', 'lease'].map((name) => findProperty(item, name));
    if (key?.type !== 'string' || key.text === '' || (value && value.type !== 'string'))
      throw new InputError(
        item.offset,
        'expected a "key" and a "value" in base64, as etcdctl prints',
      );
    if (lease !== undefined && lease.type !== 'null' && Number(lease.text) !== 0) {
      leased++;
      continue;
    }
    const body = decodeBase64(value?.text ?? '', item.offset);
    collector.add({ name: toName(key, collector), body }, item.offset);
  }
  if (leased > 0) collector.warnings.push(`omitted ${formatFileCount(leased)} with a lease`);
  if (items.length === 0)
    collector.likelyMistake = 'has no keys, as etcdctl prints for a mistyped prefix';
  else if (findProperty(root, 'more')?.text === 'true')
    collector.likelyMistake = 'has only some of the keys, as etcdctl prints with --limit';
  else if (!items.some((item) => findProperty(item, 'value')))
    collector.likelyMistake = 'has no values, as etcdctl prints with --keys-only';
}

/** An import into /etcd writes the files that etcd clients see under the same keys. */
function toName({ offset, text }: JsonNode, collector: DocumentCollector): string {
  const { pathPrefix } = collector;
  const bytes = decodeBase64(text, offset);
  if (pathPrefix === `${etcdDirectory}/`)
    return etcdKeyToPath(Buffer.from(bytes).toString('latin1')).slice(pathPrefix.length);
  const key = toText(bytes);
  if (key !== null) return collector.keyToRelativePath(key, offset);
  throw new InputError(offset, `a key is binary, so it can only be imported into ${etcdDirectory}`);
}
