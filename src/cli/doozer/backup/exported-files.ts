// Parses the input of `doozer backup put`: one JSON object per line.
import { decodeTextFile } from '../../../base/index.ts';
import { decodeBase64, encodeText, InputError, lineError } from '../formats/format.ts';
import { findProperty, parseJsonTree } from '../formats/json-tree.ts';

/** A file as printed by `backup get --json`. */
export type ExportedFile = {
  readonly path: string;
  readonly body: Uint8Array;
  readonly lease: number;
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
  const isBinary =
    findProperty(root, 'body')?.type !== 'string' && findProperty(root, 'bodyBase64') !== undefined;
  return {
    path: read('path', 'string'),
    lease: Number(read('lease', 'number')),
    body: isBinary
      ? decodeBase64(read('bodyBase64', 'string'), 0)
      : encodeText(read('body', 'string'), 0),
  };
}
