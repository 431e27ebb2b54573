// The format of `consul kv export`: a JSON list of whole keys with base64 values.
import type { Node } from 'jsonc-parser';
import type { DocumentCollector } from './collector.ts';
import { type DocumentEntry, decodeBase64, encodeBase64, InputError } from './format.ts';
import { findProperty } from './json-tree.ts';

export const notAnObject = ({ offset }: Node): InputError =>
  new InputError(
    offset,
    'expected an object such as {"name": "value"}, or the output of "consul kv export"',
  );

/** A key that ends with a slash and has no value is a directory. */
export function readConsulExport({ children = [] }: Node, collector: DocumentCollector): void {
  let hasFlags = false;
  for (const item of children) {
    const [key, value, flags] = ['key', 'value', 'flags'].map((name) => findProperty(item, name));
    if (key?.type !== 'string' || value?.type !== 'string' || !flags) throw notAnObject(item);
    if (value.value === '' && key.value.endsWith('/')) continue;
    hasFlags ||= flags.value !== 0;
    const name = collector.keyToRelativePath(key.value, key.offset);
    collector.add({ name, body: decodeBase64(value.value, value.offset) }, key.offset);
  }
  if (hasFlags) collector.warnings.push("Consul's flags are not imported");
  if (collector.files.size === 0)
    collector.likelyMistake = 'is a list without keys, as Consul prints for a mistyped prefix';
}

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
