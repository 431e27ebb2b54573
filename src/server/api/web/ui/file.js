/** @import { ListKind, Model } from './model.js' */
import { bytesOf, counted, grouped, hexOf, jsonOf, size, span, textOf } from './format.js';
import { html } from './html.js';
import { isDirectory } from './model.js';
import { aboutHealth } from './services.js';
import { Trail } from './tree.js';
import { explained } from './words.js';

/** @typedef {'text' | 'json' | 'hex'} Form */

/**
 * The details pane: the body and metadata of the selected file, or the purpose of a directory.
 * @param {{ model: Model, nowMs: number, kind: ListKind, form: Form | null, setForm: (form: Form) => void, go: (path: string) => void }} props
 */
export function Selected({ model, nowMs, kind, form, setForm, go }) {
  const { selected: path, card } = model;
  const words = explained(path);
  const lit = model.cardLitUntilMs > nowMs ? ' lit' : '';
  return html`
    <section class=${`pane selected${lit}`} aria-label="Selected" id="selected">
      <h2><${Trail} path=${path} go=${go} /></h2>
      ${words !== null && html`<p class="words">${words.sentence}</p>`}
      ${kind === 's' && aboutHealth(model, path)}
      ${card === null || card.path !== path ? html`<p class="dim">loading</p>` : kind === 's' && card.file === null ? '' : bodyOrNot(model, card, form, setForm)}
    </section>
  `;
}

/** @param {Model} model @param {NonNullable<Model['card']>} card @param {Form | null} form @param {(form: Form) => void} setForm */
function bodyOrNot(model, { path, file }, form, setForm) {
  if (file !== null)
    return [
      facts(file),
      html`<${Body} file=${file} form=${form} setForm=${setForm} />`,
      past(model),
    ];
  const line = model.lineAt(path);
  const entries = line !== undefined && 'entries' in line.row ? line.row.entries : null;
  const isThere =
    path === '/' || (line !== undefined && isDirectory(line.row) && line.goneAtMs === null);
  if (isThere) {
    const shown = path === '/' ? (model.open.get('d/')?.lines.size ?? 0) : (entries ?? 0);
    return html`<p class="dim">A directory with ${counted(shown, 'name')}.</p>`;
  }
  return [
    html`<p class="dim">No file at this path${model.open.get(`d${path}`)?.lines.size ? ': it is a directory' : ''}.</p>`,
    past(model),
  ];
}

/** @param {NonNullable<NonNullable<Model['card']>['file']>} file */
function facts({ by, bytes, created, changed, lease }) {
  return html`
    <dl class="facts">
      <div><dt>revision</dt><dd>${grouped(changed)}</dd></div>
      ${by && html`<div><dt>written by</dt><dd>${by}</dd></div>`}
      <div><dt>created at revision</dt><dd>${grouped(created)}</dd></div>
      <div><dt>size</dt><dd>${size(bytes)}</dd></div>
      <div><dt>lease</dt><dd>${lease === null ? 'none' : `${grouped(lease.id)}, ${span(lease.lengthMs)} after each renewal, ${counted(lease.files, 'file')}${lease.isSession ? ', a session' : ''}`}</dd></div>
    </dl>
  `;
}

/** @param {{ file: NonNullable<NonNullable<Model['card']>['file']>, form: Form | null, setForm: (form: Form) => void }} props */
function Body({ file, form, setForm }) {
  if (file.bytes === 0) return html`<p class="dim">The body is empty.</p>`;
  const bytes = bytesOf(file.body);
  const isCut = bytes.length < file.bytes;
  const text = textOf(bytes, isCut);
  const json = isCut ? null : jsonOf(text);
  /** @type {Record<Form, string | null>} */
  const forms = { text, json, hex: hexOf(bytes) };
  const usual = json?.includes('\n') === true ? 'json' : text !== null ? 'text' : 'hex';
  const shownAs = form !== null && forms[form] !== null ? form : usual;
  const button = (/** @type {Form} */ name, /** @type {string} */ label) => html`
    <button type="button" aria-pressed=${shownAs === name} disabled=${forms[name] === null}
      onClick=${() => setForm(name)}>${label}</button>`;
  return html`
    <div class="forms" role="group" aria-label="Show the body as">
      ${button('text', 'Text')}${button('json', 'JSON')}${button('hex', 'Hex')}
      ${isCut && html`<span class="dim">the first ${size(bytes.length)} of ${size(file.bytes)}</span>`}
    </div>
    <pre class="body" tabindex="0" aria-label="Body">${forms[shownAs]}</pre>
  `;
}

/** @param {Model} model */
function past({ past: known, selected }) {
  if (known === null || known.path !== selected || known.events.length === 0) return null;
  return html`
    <table class="past">
      <caption>Recent changes since revision ${grouped(known.since)}</caption>
      <thead><tr><th scope="col" class="n">revision</th><th scope="col">change</th><th scope="col" class="n">size</th></tr></thead>
      <tbody>
        ${known.events.map(
          ({ kind, revision, bytes }) => html`
          <tr key=${revision}><td class="n">${grouped(revision)}</td><td>${kind}</td><td class="n">${kind === 'delete' ? '' : size(bytes)}</td></tr>`,
        )}
      </tbody>
    </table>
  `;
}
