/** @import { Model } from './model.js' */
import { formatEtcdKey } from './etcd-keys.js';
import {
  decodeBody,
  decodeText,
  formatCount,
  formatDuration,
  formatHex,
  formatJson,
  formatNumber,
  formatSize,
} from './format.js';
import { html } from './html.js';
import { isDirectory } from './model.js';
import { Breadcrumbs } from './tree.js';
import { explainPath } from './words.js';

/** @typedef {'text' | 'json' | 'hex'} BodyFormat */

/**
 * The details pane: the body and metadata of the selected file, or the purpose of a directory.
 * @param {{ model: Model, nowMs: number, form: BodyFormat | null, setForm: (form: BodyFormat) => void, go: (path: string) => void }} props
 */
export function DetailsPane({ model, nowMs, form, setForm, go }) {
  const { selected: path, card } = model;
  const words = explainPath(path);
  const etcdKey = formatEtcdKey(path);
  const lit = model.cardLitUntilMs > nowMs ? ' lit' : '';
  return html`
    <section class=${`pane selected${lit}`} aria-label="Selected" id="selected">
      <h2><${Breadcrumbs} path=${path} go=${go} /></h2>
      ${words !== null && html`<p class="words">${words.sentence}</p>`}
      ${etcdKey !== null && html`<p><span class="dim">${path.endsWith('=') ? 'etcd key ' : 'etcd keys with the prefix '}</span><code class="etcd-key">${etcdKey}</code></p>`}
      ${card === null || card.path !== path ? html`<p class="dim">loading</p>` : renderDetails(model, card, form, setForm)}
    </section>
  `;
}

/** @param {Model} model @param {NonNullable<Model['card']>} card @param {BodyFormat | null} form @param {(form: BodyFormat) => void} setForm */
function renderDetails(model, { path, file }, form, setForm) {
  if (file !== null)
    return [
      renderMetadata(file),
      html`<${Body} file=${file} form=${form} setForm=${setForm} />`,
      renderHistory(model),
    ];
  const line = model.lineAt(path);
  const entries = line !== undefined && 'entries' in line.row ? line.row.entries : null;
  const isThere =
    path === '/' || (line !== undefined && isDirectory(line.row) && line.goneAtMs === null);
  if (isThere) {
    const shown = path === '/' ? (model.open.get('d/')?.lines.size ?? 0) : (entries ?? 0);
    return html`<p class="dim">A directory with ${formatCount(shown, 'name')}.</p>`;
  }
  return [
    html`<p class="dim">No file at this path${model.open.get(`d${path}`)?.lines.size ? ': it is a directory' : ''}.</p>`,
    renderHistory(model),
  ];
}

/** @param {NonNullable<NonNullable<Model['card']>['file']>} file */
function renderMetadata({ by, bytes, created, changed, lease }) {
  return html`
    <dl class="facts">
      <div><dt>revision</dt><dd>${formatNumber(changed)}</dd></div>
      ${by && html`<div><dt>written by</dt><dd>${by}</dd></div>`}
      <div><dt>created at revision</dt><dd>${formatNumber(created)}</dd></div>
      <div><dt>size</dt><dd>${formatSize(bytes)}</dd></div>
      <div><dt>lease</dt><dd>${lease === null ? 'none' : `${formatNumber(lease.id)}, ${formatDuration(lease.lengthMs)} after each renewal, ${formatCount(lease.files, 'file')}${lease.isSession ? ', a session' : ''}`}</dd></div>
    </dl>
  `;
}

/** @param {{ file: NonNullable<NonNullable<Model['card']>['file']>, form: BodyFormat | null, setForm: (form: BodyFormat) => void }} props */
function Body({ file, form, setForm }) {
  if (file.bytes === 0) return html`<p class="dim">The body is empty.</p>`;
  const bytes = decodeBody(file.body);
  const isTruncated = bytes.length < file.bytes;
  const text = decodeText(bytes, isTruncated);
  const json = isTruncated ? null : formatJson(text);
  /** @type {Record<BodyFormat, string | null>} */
  const forms = { text, json, hex: formatHex(bytes) };
  const usual = json?.includes('\n') === true ? 'json' : text !== null ? 'text' : 'hex';
  const shownAs = form !== null && forms[form] !== null ? form : usual;
  const button = (/** @type {BodyFormat} */ name, /** @type {string} */ label) => html`
    <button type="button" aria-pressed=${shownAs === name} disabled=${forms[name] === null}
      onClick=${() => setForm(name)}>${label}</button>`;
  return html`
    <div class="forms" role="group" aria-label="Show the body as">
      ${button('text', 'Text')}${button('json', 'JSON')}${button('hex', 'Hex')}
      ${isTruncated && html`<span class="dim">the first ${formatSize(bytes.length)} of ${formatSize(file.bytes)}</span>`}
    </div>
    <pre class="body" tabindex="0" aria-label="Body">${forms[shownAs]}</pre>
  `;
}

/** @param {Model} model */
function renderHistory({ past: known, selected }) {
  if (known === null || known.path !== selected || known.events.length === 0) return null;
  return html`
    <table class="past">
      <caption>Recent changes since revision ${formatNumber(known.since)}</caption>
      <thead><tr><th scope="col" class="n">revision</th><th scope="col">change</th><th scope="col" class="n">size</th></tr></thead>
      <tbody>
        ${known.events.map(
          ({ kind, revision, bytes }) => html`
          <tr key=${revision}><td class="n">${formatNumber(revision)}</td><td>${kind}</td><td class="n">${kind === 'delete' ? '' : formatSize(bytes)}</td></tr>`,
        )}
      </tbody>
    </table>
  `;
}
