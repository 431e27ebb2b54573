// Parses the configuration file of `doozerd`. Values stay text, so that `007` and `1e3` mean the
// same as on the command line.
import { isAlias, isMap, isScalar, isSeq } from 'yaml';
import { isTooDeep, jsonTooDeepMessage, must } from '../../base/index.ts';
import {
  type JsonMistake,
  type JsonNode,
  readJsonTree,
} from '../../core/documents/json-syntax/index.ts';
import { readYaml } from '../../core/documents/yaml-syntax/index.ts';

type ConfigEntry = {
  readonly key: string;
  readonly line: number;
  /** `null` if the value is missing, and `undefined` if it is nested. */
  readonly value: string | readonly string[] | null | undefined;
};

export type ParsedConfig =
  | { readonly kind: 'entries'; readonly entries: readonly ConfigEntry[] }
  | { readonly kind: 'invalid'; readonly line: number; readonly reason: string };

/** A reason never quotes the file, which may contain secrets. */
export function parseConfigFile(text: string, format: 'json' | 'yaml'): ParsedConfig {
  // An empty file is probably truncated, and the defaults would bootstrap a new cluster.
  if (text.trim() === '') return invalid(1, 'the file is empty');
  const lineAt = (offset: number): number => text.slice(0, offset).split('\n').length;
  return (format === 'json' ? parseJson : parseYaml)(text, lineAt);
}

const invalid = (line: number, reason: string): ParsedConfig => ({ kind: 'invalid', line, reason });

const toList = (items: readonly ConfigEntry['value'][]): ConfigEntry['value'] =>
  items.every((item) => typeof item === 'string') ? items : undefined;

function parseJson(text: string, lineAt: (offset: number) => number): ParsedConfig {
  if (isTooDeep(text)) return invalid(1, jsonTooDeepMessage);
  let root: JsonNode;
  try {
    root = readJsonTree(text, { createError: (cause) => new SyntaxError('', { cause }) });
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    const { code, offset } = error.cause as JsonMistake;
    const cause = code.replace(/(?<=.)[A-Z]/g, ' $&').toLowerCase();
    const hint = code === 'InvalidEscapeCharacter' ? '; write a backslash as \\\\' : '';
    return invalid(lineAt(offset), `invalid JSON: ${cause}${hint}`);
  }
  if (root.type !== 'object') return invalid(1, 'expected an object, such as {"cluster": "prod"}');
  const toValue = ({ children = [], text: own, type }: JsonNode): ConfigEntry['value'] => {
    if (type === 'null') return null;
    if (type === 'object') return undefined;
    return type === 'array' ? toList(children.map(toValue)) : own;
  };
  const entries = (root.children ?? []).map((child) => ({
    key: String(child.key),
    line: lineAt(child.keyOffset),
    value: toValue(child),
  }));
  return { kind: 'entries', entries };
}

function parseYaml(text: string, lineAt: (offset: number) => number): ParsedConfig {
  const [first, second] = readYaml(text, { schema: 'failsafe' });
  const document = must(first, 'a text has at least one document');
  if (second !== undefined && document.errors.length === 0)
    return invalid(lineAt(second.range[0]), 'expected only one YAML document');
  // An unknown tag is only a warning, but would remove the start of a value such as `!abc def`.
  const [error] = [...document.errors, ...document.warnings];
  if (error !== undefined) {
    const line = lineAt(error.pos[0]);
    const [cause = ''] = error.message.split(/: | "|(?<=^Invalid escape sequence) /);
    const hint = /^[^:]*:\s+[^\w\s]/.test(text.split('\n')[line - 1] ?? '')
      ? '; put a value that starts with punctuation or contains a backslash in single quotes'
      : '';
    return invalid(line, `invalid YAML: ${cause}${hint}`);
  }
  const root = document.contents;
  if (root === null) return { kind: 'entries', entries: [] };
  if (!isMap(root))
    return invalid(lineAt(root.range[0]), 'expected lines of the form "key: value"');
  const toScalar = (given: unknown): ConfigEntry['value'] => {
    const node = isAlias(given) ? given.resolve(document) : given;
    if (node === null || node === undefined) return null;
    if (!isScalar(node)) return undefined;
    const value = String(node.value);
    if (node.type === 'PLAIN' && /^(~|null)$/i.test(value)) return null;
    return value.replace(/\n$/, '');
  };
  const entries = root.items.map(({ key, value }) => ({
    key: isScalar(key) ? String(key.value) : '',
    line: lineAt(key?.range[0] ?? 0),
    value: isSeq(value) ? toList(value.items.map(toScalar)) : toScalar(value),
  }));
  return { kind: 'entries', entries };
}
