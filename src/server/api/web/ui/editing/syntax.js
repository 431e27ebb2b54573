import { formatNumber } from '../format.js';
import { html } from '../html.js';
import { expectsJson, findJsonError, toEditorText } from '../text.js';

/** @typedef {{ language: 'JSON' | 'YAML' | null, error: string | null, summary: string }} SyntaxCheck */

/** The search for duplicate keys takes quadratic time, and blocks the page. */
const yamlLengthMax = 128_000;

/** Returns true if the first line that is not a comment starts a document or a mapping. @param {string} text */
const startsLikeYaml = (text) =>
  /^(---|[\w./-]+:)(\s|$)/.test(/^[^#\n].*/m.exec(text)?.[0] ?? '') && text.trim().includes('\n');

/** @param {'JSON' | 'YAML'} language @param {string | null} error @returns {SyntaxCheck} */
const toResult = (language, error) => ({
  language,
  error,
  summary: error === null ? `Valid ${language}` : `Invalid ${language}: ${error}`,
});

/** @param {string} summary @returns {SyntaxCheck} */
export const unchecked = (summary) => ({ language: null, error: null, summary });

/**
 * Checks a text if its name, its start or the file's `original` text suggests JSON or YAML.
 * @param {{ path: string, original: string, text: string }} draft
 * @returns {Promise<SyntaxCheck>}
 */
export async function checkSyntax({ path, original, text }) {
  const hasYamlName = /\.ya?ml=?$/i.test(path);
  if (!hasYamlName && expectsJson(path, original, text))
    return toResult('JSON', findJsonError(text));
  const before = toEditorText(original);
  if (!hasYamlName && !startsLikeYaml(before) && !startsLikeYaml(text))
    return unchecked('Plain text');
  if (text.length > yamlLengthMax)
    return unchecked(`YAML of more than ${formatNumber(yamlLengthMax)} characters is not checked`);
  try {
    const { findYamlError } = await import('../on-demand/yaml-check.js');
    // A note or a mail header can start like YAML too.
    if (!hasYamlName && findYamlError(before.slice(0, yamlLengthMax)) !== null)
      return unchecked('Plain text');
    return toResult('YAML', findYamlError(text));
  } catch (error) {
    return unchecked(`Cannot check the YAML: ${/** @type {Error} */ (error).message}`);
  }
}

/** @param {SyntaxCheck} check */
export const renderSyntaxWarning = ({ language, error }) =>
  error !== null && html`<p class="message">This is not valid ${language}: ${error}</p>`;
