// Describes what a directory cannot keep of a document, and the command that keeps all of it.
import { escapeControls, limits } from '../../../base/index.ts';
import {
  DocumentError,
  decodeDocument,
  formatOfDocument,
  parseDocument,
} from '../../../core/documents/index.ts';
import type { NameSample } from '../../kit/output/name-list.ts';

const labels = {
  emptyList: 'empty lists',
  emptyMap: 'empty maps',
  null: 'nulls',
  nonFinite: 'inf and nan',
  splitKey: 'keys with a slash',
};

export type Loss = keyof typeof labels;

/** The warning has up to five kinds, so it names few examples of each. */
export const lossExamplesMax = 3;

export function describeLosses(losses: ReadonlyMap<Loss, NameSample>): string {
  const kinds = (Object.keys(labels) as Loss[]).flatMap((loss) => {
    const sample = losses.get(loss);
    return sample === undefined ? [] : [`${labels[loss]} (${sample.format()})`];
  });
  return `a directory cannot keep ${kinds.join(', ')}`;
}

type Origin = {
  readonly format: string;
  readonly bytes: Uint8Array;
  /** `null` if the input cannot be read again by name. */
  readonly file: string | null;
};

/**
 * Returns the arguments of the `doozer config apply` that replaces an import. Returns `null` if it
 * would reject the input, as it does several documents or duplicate keys.
 */
export async function listApplyWords(
  directory: string,
  { bytes, file, format }: Origin,
): Promise<string[] | null> {
  const ending =
    file !== null && formatOfDocument(file) === format ? file.split('.').at(-1) : format;
  const path = `${directory === '/' ? '/config' : directory}.${ending}`;
  const documentFormat = formatOfDocument(path);
  if (documentFormat === null || path.length > limits.pathBytesMax) return null;
  if (bytes.length > limits.valueBytesMax) return null;
  try {
    await parseDocument(documentFormat, decodeDocument(bytes));
  } catch (error) {
    if (error instanceof DocumentError) return null;
    throw error;
  }
  if (file === null || escapeControls(file) !== file) return ['config', 'apply', path];
  return ['config', 'apply', path, file.replace(/^[-@]/, './$&')];
}
