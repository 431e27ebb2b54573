import { errorMessage, utf8 } from '../../base/index.ts';
import {
  DocumentError,
  type DocumentFormat,
  decodeDocument,
  formatOfDocument,
  parseDocument,
} from '../../core/documents/index.ts';
import { formatNumber } from '../format.ts';
import { expectsJson, findJsonError, toEditorText } from '../text.ts';

type Language = Uppercase<DocumentFormat>;

export type SyntaxCheck = {
  readonly language: Language | null;
  readonly error: string | null;
  /** The position of the error in the text, if the parser reports it. */
  readonly errorOffset?: number | undefined;
  readonly summary: string;
};

type CheckedText = { readonly path: string; readonly original: string; readonly text: string };

/** Parsing more YAML would block the page after each key. */
const yamlLengthMax = 128_000;

/** Returns true if the first line that is not a comment starts a document or a mapping. */
const startsLikeYaml = (text: string): boolean =>
  /^(---|[\w./-]+:)(\s|$)/.test(/^[^#\n].*/m.exec(text)?.[0] ?? '') && text.trim().includes('\n');

const toResult = (language: Language, error: string | null): SyntaxCheck => ({
  language,
  error,
  summary: error === null ? `Valid ${language}` : `Invalid ${language}: ${error}`,
});

export const unchecked = (summary: string): SyntaxCheck => ({
  language: null,
  error: null,
  summary,
});

/** Gives the verdict of `doozer config`, and of the programs that follow the document. */
export async function checkDocument(
  format: DocumentFormat,
  bytes: Uint8Array,
): Promise<SyntaxCheck> {
  const language = format.toUpperCase() as Language;
  let text = '';
  try {
    text = decodeDocument(bytes);
    await parseDocument(format, text);
    return toResult(language, null);
  } catch (error) {
    if (!(error instanceof DocumentError))
      return unchecked(`Cannot check the ${language}: ${errorMessage(error)}`);
    const before = text.split('\n').slice(0, (error.line ?? 1) - 1);
    const errorOffset = before.reduce((sum, line) => sum + line.length + 1, 0);
    return {
      ...toResult(language, error.message.replace(`invalid ${language}: `, '')),
      errorOffset,
    };
  }
}

/** Checks a document, or a text whose name, start or `original` suggests JSON or YAML. */
export async function checkSyntax(
  { path, original, text }: CheckedText,
  isFinal = false,
): Promise<SyntaxCheck> {
  const format = formatOfDocument(path);
  if (format === 'yaml' && text.length > yamlLengthMax && !isFinal)
    return unchecked('This YAML is large, so it is checked when you review the changes');
  if (format !== null) return checkDocument(format, utf8(text));
  const hasYamlName = /\.ya?ml=$/i.test(path);
  if (!hasYamlName && expectsJson(path, original, text))
    return toResult('JSON', findJsonError(text));
  const before = toEditorText(original);
  if (!hasYamlName && !startsLikeYaml(before) && !startsLikeYaml(text))
    return unchecked('Plain text');
  if (text.length > yamlLengthMax)
    return unchecked(`YAML of more than ${formatNumber(yamlLengthMax)} characters is not checked`);
  try {
    const { findYamlError } = await import('../on-demand/yaml-check.ts');
    // A note or a mail header can start like YAML too.
    if (!hasYamlName && findYamlError(before.slice(0, yamlLengthMax)) !== null)
      return unchecked('Plain text');
    const error = findYamlError(text);
    return { ...toResult('YAML', error?.message ?? null), errorOffset: error?.offset };
  } catch (error) {
    return unchecked(`Cannot check the YAML: ${errorMessage(error)}`);
  }
}

export const renderSyntaxWarning = ({ language, error }: SyntaxCheck) =>
  error !== null && (
    <p class="message">
      This is not valid {language}: {error}
    </p>
  );
