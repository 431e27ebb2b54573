// The format of `consul kv export`: a JSON list of whole keys with base64 values.

import { formatNames } from '../../kit/output/name-list.ts';
import { checkMemory } from '../files/memory-check.ts';
import type { DocumentCollector } from './collector.ts';
import { type DocumentEntry, decodeBase64, encodeBase64, InputError, quoteKey } from './format.ts';
import { findProperty, type JsonNode } from './json-tree.ts';

export const notAnObject = ({ offset }: JsonNode): InputError =>
  new InputError(
    offset,
    'expected an object such as {"name": "value"}, or the output of "consul kv export"',
  );

/** A key that ends with a slash and has no value is a directory. */
export function readConsulExport({ children = [] }: JsonNode, collector: DocumentCollector): void {
  let hasFlags = false;
  const entries = children.flatMap((item) => {
    const [key, value, flags] = ['key', 'value', 'flags'].map((name) => findProperty(item, name));
    if (key?.type !== 'string' || value?.type !== 'string' || !flags) throw notAnObject(item);
    if (value.text === '' && key.text.endsWith('/')) return [];
    checkMemory();
    hasFlags ||= flags.type !== 'number' || Number(flags.text) !== 0;
    return [{ key: key.text, offset: key.offset, value }];
  });
  const { directoryValueName, nestsKeys, pathPrefix, warnings } = collector;
  const paths = entries.map(({ key }) => key.replace(/^\/?/, '/'));
  const isRestore = !nestsKeys && isExportOf(pathPrefix, paths);
  const outside: string[] = [];
  for (const [index, { key, offset, value }] of entries.entries()) {
    const given = paths[index] ?? '';
    const isOwnValue = isRestore && `${given}/` === pathPrefix && directoryValueName !== null;
    const path = isOwnValue ? pathPrefix + directoryValueName : given;
    if (isRestore && !path.startsWith(pathPrefix)) {
      outside.push(quoteKey(key));
      continue;
    }
    const own = isRestore ? path.slice(pathPrefix.length - 1) : key;
    const name = collector.keyToRelativePath(own, offset);
    collector.add({ name, body: decodeBase64(value.text, value.offset) }, offset);
  }
  if (outside.length > 0) {
    warnings.push(
      `omitted the keys that are not below ${pathPrefix}: ${formatNames(outside)}; import into / to restore them too, or add --nest to put all keys below it`,
    );
  }
  if (!nestsKeys && !isRestore && pathPrefix !== '/') recordNesting(collector);
  if (hasFlags) warnings.push("Consul's flags are not imported");
  if (collector.files.size === 0)
    collector.likelyMistake = 'is a list without keys, as Consul prints for a mistyped prefix';
}

/** Records the directories that all keys share, so that `import` can refuse to move files into them. */
function recordNesting(collector: DocumentCollector): void {
  const { files, pathPrefix } = collector;
  const paths = [...files.keys()];
  const [first = ''] = paths;
  const shared: string[] = [];
  for (const { index } of first.slice(pathPrefix.length).matchAll(/\//g)) {
    const directory = first.slice(0, pathPrefix.length + index);
    if (!paths.every((path) => path.startsWith(directory))) break;
    shared.push(directory);
  }
  collector.nestedDirectories = shared;
}

/** Returns true if `paths` can be an export of the directory. The prefix `app` also selects `apple`. */
const isExportOf = (pathPrefix: string, paths: readonly string[]): boolean =>
  paths.some((path) => path.startsWith(pathPrefix)) &&
  paths.every((path) => path.startsWith(pathPrefix.slice(0, -1)));

export async function* printConsulExport(
  entries: AsyncIterable<DocumentEntry>,
): AsyncGenerator<string> {
  let separator = '';
  yield '[';
  for await (const { body, name } of entries) {
    yield `${separator}\n\t{\n\t\t"key": "${name}",\n\t\t"flags": 0,\n\t\t"value": "${encodeBase64(body)}"\n\t}`;
    separator = ',';
  }
  yield `${separator && '\n'}]\n`;
}
