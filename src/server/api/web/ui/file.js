/** @import { EtcdFacts } from '../messages.ts' */
/** @import { BodyFormat, File } from './body.js' */
/** @import { Page } from './editing/file-actions.js' */
/** @import { Model } from './model.js' */
import { Body, formatBody } from './body.js';
import { drafts } from './editing/drafts.js';
import { Editor } from './editing/editor.js';
import { DirectoryActions, FileActions, focusDetails } from './editing/file-actions.js';
import { formatEtcdKey } from './etcd-keys.js';
import { formatCount, formatDuration, formatNumber, formatSize } from './format.js';
import { History } from './history.js';
import { html } from './html.js';
import { isPath } from './paths.js';
import { renderFacts } from './reports/report-parts.js';
import { Breadcrumbs } from './tree.js';
import { explainPath } from './words.js';

/** @typedef {{ model: Model, nowMs: number, form: BodyFormat | null, setForm: (form: BodyFormat) => void, page: Page }} DetailsProps */

/**
 * The details pane: the selected file or directory with its actions and history, or its editor.
 * @param {DetailsProps} props
 */
export function DetailsPane(props) {
  const { model, nowMs, page } = props;
  const { selected: path, card } = model;
  const words = explainPath(path);
  const etcdKey = formatEtcdKey(path);
  const lit = model.cardLitUntilMs > nowMs ? ' lit' : '';
  const draft = drafts.get(path);
  const onClose = () => {
    focusDetails();
    page.redraw();
  };
  return html`
    <section class=${`pane selected${lit}`} aria-label="Selected" id="selected" tabindex="-1">
      <h2><${Breadcrumbs} path=${path} go=${page.go} /></h2>
      ${words !== null && html`<p class="words">${words.sentence}</p>`}
      ${etcdKey !== null && html`<p><span class="dim">${path.endsWith('=') ? 'etcd key ' : 'etcd keys with the prefix '}</span><code class="etcd-key">${etcdKey}</code></p>`}
      ${draft === undefined ? renderDetails(props) : html`<${Editor} key=${path} draft=${draft} card=${card} onClose=${onClose} />`}
    </section>
  `;
}

/** @param {DetailsProps} props */
function renderDetails({ model, form, setForm, page }) {
  const { card, now, welcome } = model;
  if (card === null) return html`<p class="dim">loading</p>`;
  const { path, file } = card;
  return html`
    ${file === null ? renderDirectory(model, path, page) : renderFile(path, file, form, setForm, page)}
    ${
      isPath(path) &&
      html`<${History} key=${`${welcome?.cluster}${path}`} path=${path} go=${page.go} welcome=${welcome}
      revision=${Math.max(model.seen, now?.revision ?? 0)} hasForeignLease=${file?.hasForeignLease} />`
    }
  `;
}

/** Renders a directory, or a path at which nothing exists. @param {Model} model @param {string} path @param {Page} page */
function renderDirectory(model, path, page) {
  const line = model.lineAt(path);
  const listed = [...(model.open.get(`d${path}`)?.lines.values() ?? [])];
  const entries =
    line !== undefined && 'entries' in line.row && line.goneAtMs === null
      ? line.row.entries
      : listed.filter(({ goneAtMs }) => goneAtMs === null).length;
  const exists = path === '/' || entries > 0;
  return html`
    <p class="dim">${exists ? `A directory with ${formatCount(entries, 'name')}.` : 'No file at this path.'}</p>
    <${DirectoryActions} path=${path} exists=${exists} page=${page} />
  `;
}

/** @param {string} path @param {File} file @param {BodyFormat | null} form @param {(form: BodyFormat) => void} setForm @param {Page} page */
function renderFile(path, file, form, setForm, page) {
  return html`
    <${FileActions} path=${path} file=${file} isText=${formatBody(file).text !== null} page=${page} />
    ${file.etcd === null ? renderMetadata(file) : renderEtcdMetadata(file, file.etcd)}
    <${Body} key=${path} path=${path} file=${file} form=${form} setForm=${setForm} />
  `;
}

/** @param {File} file */
function renderMetadata({ by, bytes, created, changed, lease, hasForeignLease }) {
  return html`
    <dl class="facts">
      <div><dt>revision</dt><dd>${formatNumber(changed)}</dd></div>
      ${by && html`<div><dt>written by</dt><dd>${by}</dd></div>`}
      <div><dt>created at revision</dt><dd>${formatNumber(created)}</dd></div>
      <div><dt>size</dt><dd>${formatSize(bytes)}</dd></div>
      <div><dt>lease</dt><dd>${lease === null ? (hasForeignLease ? "another client's, so only that client or an operator can change the file" : 'none') : `${formatNumber(lease.id)}, ${formatDuration(lease.lengthMs)} after each renewal, ${formatCount(lease.files, 'file')}${lease.isSession ? ', a session' : ''}`}</dd></div>
    </dl>
  `;
}

/** @param {File} file @param {EtcdFacts} etcd */
const renderEtcdMetadata = (
  { by, bytes, lease },
  { modRevision, createRevision, version, leaseHex },
) =>
  renderFacts([
    ['mod revision', formatNumber(modRevision)],
    ['create revision', formatNumber(createRevision)],
    ['version', formatNumber(version)],
    ['size', formatSize(bytes)],
    [
      'lease',
      leaseHex === null
        ? 'none'
        : `${leaseHex}${lease === null ? '' : `, TTL ${formatDuration(lease.lengthMs)}`}`,
    ],
    by !== null && ['written by', by],
  ]);
