import { errorMessage } from '../../base/index.ts';
import { formatNumber } from '../format.ts';
import { expectsJson, findJsonError, toEditorText } from '../text.ts';

export type SyntaxCheck = {
  readonly language: 'JSON' | 'YAML' | null;
  readonly error: string | null;
  /** The position of the error in the text, if the parser reports it. */
  readonly errorOffset?: number | undefined;
  readonly summary: string;
};

type CheckedText = { readonly path: string; readonly original: string; readonly text: string };

/** The search for duplicate keys takes quadratic time, and blocks the page. */
const yamlLengthMax = 128_000;

/** Returns true if the first line that is not a comment starts a document or a mapping. */
const startsLikeYaml = (text: string): boolean =>
  /^(---|[\w./-]+:)(\s|$)/.test(/^[^#\n].*/m.exec(text)?.[0] ?? '') && text.trim().includes('\n');

const toResult = (language: 'JSON' | 'YAML', error: string | null): SyntaxCheck => ({
  language,
  error,
  summary: error === null ? `Valid ${language}` : `Invalid ${language}: ${error}`,
});

export const unchecked = (summary: string): SyntaxCheck => ({
  language: null,
  error: null,
  summary,
});

/** Checks a text if its name, its start or the file's `original` text suggests JSON or YAML. */
export async function checkSyntax({ path, original, text }: CheckedText): Promise<SyntaxCheck> {
  const hasYamlName = /\.ya?ml=?$/i.test(path);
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
