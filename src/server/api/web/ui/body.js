/** @import { FileCard } from '../messages.ts' */
import { decodeBody, decodeText, formatHex, formatJson, formatSize } from './format.js';
import { html } from './html.js';
import { DecodedValues } from './kubernetes.js';
import { readPath } from './stored.js';
import { Component } from './vendor/preact.js';

/** @typedef {'object' | 'text' | 'json' | 'hex'} BodyFormat */
/** @typedef {NonNullable<FileCard['file']>} File */

/**
 * The page is redrawn several times a second, so each body is formatted only once.
 * @type {WeakMap<File, { bytes: Uint8Array, text: string | null, json: string | null, hex: string }>}
 */
const formatted = new WeakMap();

/** @param {File} file */
export function formatBody(file) {
  const cached = formatted.get(file);
  if (cached !== undefined) return cached;
  const bytes = decodeBody(file.body);
  const isTruncated = bytes.length < file.bytes;
  const text = decodeText(bytes, isTruncated);
  const result = {
    bytes,
    text,
    json: isTruncated ? null : formatJson(text),
    hex: formatHex(bytes),
  };
  formatted.set(file, result);
  return result;
}

/** The start of a file is not enough to decode an object, or to rule out a Secret. @param {File} file */
const needsWholeBody = ({ body, bytes }) => body.length < bytes && /^k8s\0|apiVersion/.test(body);

/** The value of the selected file. Use the path as its key. Props: `path`, `file`, `form` and `setForm`. */
export class Body extends Component {
  /** The result of the last read of the whole body. @type {{ file: File | null, bytes: Uint8Array | null, error: string }} */
  state = { file: null, bytes: null, error: '' };
  isLoading = false;

  componentDidMount() {
    void this.loadWholeBody();
  }

  componentDidUpdate() {
    void this.loadWholeBody();
  }

  async loadWholeBody() {
    const { file, path } = this.props;
    if (this.isLoading || this.state.file === file || !needsWholeBody(file)) return;
    this.isLoading = true;
    const result = await readPath(path).then(
      ({ version }) => ({ bytes: version.bytes, error: '' }),
      ({ message }) => ({ bytes: null, error: `Cannot read the file: ${message}` }),
    );
    this.setState({ file, ...result });
    this.isLoading = false;
  }

  /** @param {File} file @param {string | null} object @param {boolean} isMasked */
  renderForms(file, object, isMasked) {
    const { bytes, text, json, hex } = formatBody(file);
    const forms = isMasked
      ? { object, text: null, json: null, hex: null }
      : { object, text, json, hex };
    const plain = json?.includes('\n') === true ? 'json' : text !== null ? 'text' : 'hex';
    /** @type {BodyFormat | null} */
    const form = this.props.form;
    const shownAs =
      form !== null && forms[form] !== null ? form : object !== null ? 'object' : plain;
    const button = (/** @type {BodyFormat} */ name, /** @type {string} */ label) => html`
      <button type="button" aria-pressed=${shownAs === name} disabled=${forms[name] === null}
        onClick=${() => this.props.setForm(name)}>${label}</button>`;
    return html`
      <div class="forms" role="group" aria-label="Show the body as">
        ${object !== null && button('object', 'Object')}${button('text', 'Text')}${button('json', 'JSON')}${button('hex', 'Hex')}
        ${shownAs !== 'object' && bytes.length < file.bytes && html`<span class="dim">the first ${formatSize(bytes.length)} of ${formatSize(file.bytes)}</span>`}
      </div>
      <pre class=${`body ${shownAs}`} tabindex="0" aria-label="Body">${forms[shownAs]}</pre>
    `;
  }

  render() {
    const { file: latest } = this.props;
    if (latest.bytes === 0) return html`<p class="dim">The body is empty.</p>`;
    const { file, bytes } = needsWholeBody(latest)
      ? this.state
      : { file: latest, ...formatBody(latest) };
    if (bytes === null) return html`<p class="dim">${this.state.error || 'loading'}</p>`;
    const show = (/** @type {string[] | null} */ texts, /** @type {boolean} */ isMasked) =>
      this.renderForms(file, texts?.[0] ?? null, isMasked);
    return html`<${DecodedValues} versions=${[bytes]} show=${show} />`;
  }
}
