// Parses the input of `doozer backup put`: one JSON object per line.
import { decodeTextFile } from '../../../base/index.ts';
import { decodeBase64, encodeText, InputError, lineError } from '../formats/format.ts';
import { findProperty, parseJsonTree } from '../formats/json-tree.ts';

/** A file as printed by `backup get --json`. */
export type ExportedFile = {
  readonly path: string;
  readonly body: Uint8Array;
  readonly lease: number;
  /** These say which clock an expiry is on, and its date. Each is `null` if the line lacks it. */
  readonly clusterId: string | null;
  readonly epoch: number | null;
  readonly expiresAtMs: number | null;
};

const source = 'standard input';
const expected = 'expected one line per file, as "doozer backup get --json" prints';

/** @throws CliError with the line and the cause of the first mistake. */
export function parseExportedFiles(input: Uint8Array): ExportedFile[] {
  const decoded = decodeTextFile(input);
  if (decoded.kind === 'invalid') throw lineError(source, decoded.line, decoded.reason);
  return decoded.text.split('\n').flatMap((line, index) => {
    try {
      return line.trim() === '' ? [] : [parseExportedFile(line.trim())];
    } catch (error) {
      throw error instanceof InputError
        ? lineError(source, index + 1, `${error.message} (${expected})`)
        : error;
    }
  });
}

function parseExportedFile(line: string): ExportedFile {
  const root = parseJsonTree(line);
  const read = (name: string, type: 'string' | 'number') => {
    const node = findProperty(root, name);
    if (node?.type === type) return node.text;
    throw new InputError(0, `"${name}" is ${node === undefined ? 'missing' : `not a ${type}`}`);
  };
  const has = (name: string): boolean => findProperty(root, name) !== undefined;
  const expiresAtMs = has('expiresAt') ? Date.parse(read('expiresAt', 'string')) : null;
  if (Number.isNaN(expiresAtMs)) throw new InputError(0, '"expiresAt" is not a time');
  const isBinary = findProperty(root, 'body')?.type !== 'string' && has('bodyBase64');
  return {
    path: read('path', 'string'),
    lease: Number(read('lease', 'number')),
    clusterId: has('clusterId') ? read('clusterId', 'string') : null,
    epoch: has('epoch') ? Number(read('epoch', 'number')) : null,
    expiresAtMs,
    body: isBinary
      ? decodeBase64(read('bodyBase64', 'string'), 0)
      : encodeText(read('body', 'string'), 0),
  };
}
