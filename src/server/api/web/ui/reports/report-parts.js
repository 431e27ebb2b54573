// The tables, search fields and labels that the Services, Locks and Cluster pages share.
/** @import { Report, ReportName, ReportQuery, RowPage } from '../../reports/types.ts' */
/** @import { Model } from '../model.js' */
/** @import { OpenReport } from './reports.js' */
import { formatDuration, formatNumber } from '../format.js';
import { html } from '../html.js';
import { searchLengthMax, toReportUrl } from './reports.js';

/**
 * @typedef {{
 *   model: Model, open: OpenReport, query: ReportQuery, nowMs: number,
 *   refine: (changes: Partial<ReportQuery>) => void,
 * }} PageContext
 */

/**
 * @template {ReportName} Name
 * @typedef {Extract<Report, { name: Name }>} ReportOf
 */

/**
 * @template Row
 * @typedef {{ title: string, cell: (row: Row) => unknown, style?: 'n' | 'actions' | 'fill' }} Column
 */

/** @typedef {'good' | 'warn' | 'bad' | 'idle'} Tone */

/** @type {Record<string, Tone>} */
const tones = {
  ...{ healthy: 'good', passing: 'good', holding: 'good' },
  ...{ degraded: 'warn', gone: 'warn', ignored: 'warn' },
  ...{ failing: 'bad', unavailable: 'bad', missing: 'bad', invalid: 'bad' },
};

/**
 * Renders a status. Each tone has its own shape, so that colour is never the only difference.
 * @param {string} text
 * @param {Tone} [tone]
 */
export const renderStatus = (text, tone = tones[text] ?? 'idle') =>
  html`<span class=${`status ${tone}`}>${text}</span>`;

/** @param {readonly string[]} tags */
export const renderTags = (tags) => tags.map((tag) => html`<bdi class="tag">${tag}</bdi>`);

/** @param {PageContext} context @param {number | null} sinceMs */
export const formatAge = ({ model: { clockAheadMs }, nowMs }, sinceMs) =>
  sinceMs === null || clockAheadMs === null ? '' : formatDuration(nowMs + clockAheadMs - sinceMs);

/** @param {string} text @param {string} label @param {() => Promise<unknown>} action */
export function renderAction(text, label, action) {
  const onClick = async () => {
    await action();
    // The dialog cannot return the focus to a button whose row has disappeared.
    if (document.activeElement === document.body) document.getElementById('page-title')?.focus();
  };
  return html`<button type="button" aria-label=${label} onClick=${onClick}>${text}</button>`;
}

/**
 * Renders the title of a list as links to the lists of its section.
 * @param {PageContext} context
 * @param {[ReportName, string][]} lists
 */
export const renderListTitle = ({ query }, lists) => html`
  <h2 class="sr" id="page-title" tabindex="-1">${lists.find(([name]) => name === query.name)?.[1]}</h2>
  <nav class="lists" aria-label="Lists">
    ${lists.map(([name, text]) => html`<a href=${toReportUrl({ name })} aria-current=${name === query.name ? 'page' : undefined}>${text}</a>`)}
  </nav>`;

/**
 * Renders the title of one item, with a link to its list.
 * @param {[ReportName, string]} list
 * @param {string} title
 * @param {unknown} [extra]
 */
export const renderItemTitle = ([name, text], title, extra) => html`
  <div class="title">
    <a href=${toReportUrl({ name })}>${text}</a><span class="dim" aria-hidden="true">/</span>
    <h2 id="page-title" tabindex="-1">${title}</h2>${extra}
  </div>`;

/**
 * Renders the search field, and a filter for each status that occurs.
 * @param {PageContext} context
 * @param {RowPage<unknown> | undefined} page
 * @param {{ hint: string, statuses?: readonly string[] }} options
 */
export function renderSearch({ query, refine }, page, { hint, statuses = [] }) {
  const counts = page?.statuses ?? {};
  const shown = statuses.filter((status) => status in counts || status === query.status);
  const all = Object.values(counts).reduce((sum, count) => sum + count, 0);
  const filter = (/** @type {string} */ status, /** @type {number} */ count) => html`
    <button key=${status} type="button" aria-pressed=${query.status === status} onClick=${() => refine({ status })}>
      ${status || 'all'} <span class="count">${formatNumber(count)}</span>
    </button>`;
  const onInput = (/** @type {Event} */ { target }) =>
    refine({ search: /** @type {HTMLInputElement} */ (target).value });
  return html`
    <div class="search" role="search">
      <input id="search" type="search" aria-label=${hint} placeholder=${hint} value=${query.search} maxlength=${searchLengthMax}
        spellcheck=${false} autocomplete="off" autocapitalize="off" onInput=${onInput} />
      ${(shown.length > 0 || query.status !== '') && html`<div class="filters" role="group" aria-label="Filter">${filter('', all)}${shown.map((status) => filter(status, counts[status] ?? 0))}</div>`}
    </div>`;
}

/**
 * @template Row
 * @typedef {{
 *   label: string, columns: (Column<Row> | false)[], empty: unknown,
 *   identify: (row: Row) => string, isBad?: (row: Row) => boolean,
 * }} TableOptions
 */

/**
 * Renders rows as a table, which a narrow screen shows as cards. The first column names the row.
 * @template Row
 * @param {readonly Row[]} rows
 * @param {TableOptions<Row>} options
 */
export function renderRows(rows, { label, columns: all, empty, identify, isBad }) {
  if (rows.length === 0) return html`<p class="blank">${empty}</p>`;
  const columns = all.filter((column) => column !== false);
  const renderCell = (/** @type {Row} */ row, /** @type {Column<Row>} */ column) =>
    column === columns[0]
      ? html`<th scope="row">${column.cell(row)}</th>`
      : html`<td class=${column.style} data-label=${column.title}>${column.cell(row) || null}</td>`;
  return html`
    <table class="rows" aria-label=${label}>
      <thead><tr>${columns.map(({ title, style }) => html`<th scope="col" class=${style}><span class=${style === 'actions' ? 'sr' : ''}>${title}</span></th>`)}</tr></thead>
      <tbody>
        ${rows.map((row) => html`<tr key=${identify(row)} data-path=${identify(row)} class=${isBad?.(row) ? 'bad' : ''}>${columns.map((column) => renderCell(row, column))}</tr>`)}
      </tbody>
    </table>`;
}

/**
 * Renders one page of a searchable list, or its loading or empty state.
 * @template Row
 * @param {PageContext} context
 * @param {RowPage<Row> | undefined} page
 * @param {TableOptions<Row>} options
 */
export function renderPage({ open, query }, page, options) {
  if (page === undefined)
    return html`<p class="blank" role="status">${open.error ?? 'Loading…'}</p>`;
  const { search, status, after } = open.answered ?? query;
  const { name, subject } = query;
  const { rows, offset, total, next } = page;
  const noMatch = html`Nothing matches. <a href=${toReportUrl({ name, subject })}>Show all</a>`;
  const empty = search + status + after === '' ? options.empty : noMatch;
  const range = [offset + 1, offset + rows.length, total].map(formatNumber);
  return html`
    <div aria-busy=${!open.isCurrent}>${renderRows(rows, { ...options, empty })}</div>
    <p class="pager">
      <span class="dim" role="status">${rows.length === 0 ? '' : rows.length === total ? `${range[2]} in total` : `${range[0]}–${range[1]} of ${range[2]}`}</span>
      ${offset > 0 && html`<a href=${toReportUrl({ ...query, after: '' })}>First page</a>`}
      ${next !== null && html`<a href=${toReportUrl({ ...query, after: next })}>Next page</a>`}
    </p>`;
}

/** @param {([string, unknown] | false)[]} facts */
export const renderFacts = (facts) =>
  html`<dl class="facts">${facts.map((fact) => fact && html`<div><dt>${fact[0]}</dt><dd>${fact[1]}</dd></div>`)}</dl>`;
