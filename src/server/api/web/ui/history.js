/** @import { HistoryEntry, HistoryPage } from '../messages.ts' */
/** @import { BulkChange } from '../route-types.ts' */
import { getJson } from './api.js';
import { Diff } from './diff.js';
import { canEdit, renderButton } from './editing/file-actions.js';
import { revert } from './editing/revert.js';
import { undoChange } from './editing/undo-change.js';
import { formatEtcdKey } from './etcd-keys.js';
import { formatNumber, formatTime } from './format.js';
import { html } from './html.js';
import { toUrl } from './paths.js';
import { readChange } from './stored.js';
import { Component, createRef } from './vendor/preact.js';

/** The minimum interval between requests for new changes, and the delay before a retry. */
const pollMs = 500;
const retryMs = 3000;
const entriesMax = 500;

/** @param {string} path @param {string} selected */
function formatRelativePath(path, selected) {
  const key = formatEtcdKey(path);
  if (key !== null && selected === '/') return `etcd key ${key}`;
  return (
    key?.slice(formatEtcdKey(selected)?.length) ?? path.slice(selected.length).replace(/^\//, '')
  );
}

/** @param {HistoryEntry['by']} by */
function renderAuthor(by) {
  if (by === null) return html`<span class="author dim">the cluster, or not recorded</span>`;
  const time = new Date(by.timeMs);
  return html`
    <span class="author">${by.name || 'anonymous'} <span class="dim">${by.address}</span></span>
    <time class="dim" datetime=${time.toISOString()} title=${time.toISOString()}>${formatTime(time)}</time>`;
}

/**
 * One change, which loads its diff when it is expanded.
 * Props: `entry`, the selected `path`, `isRevertible`, `onReverted` and `go`.
 */
class Change extends Component {
  /** @type {{ bodies: Awaited<ReturnType<typeof readChange>> | null, error: string, isBusy: boolean }} */
  state = { bodies: null, error: '', isBusy: false };

  /** @param {{ target: HTMLDetailsElement }} event */
  onToggle = async ({ target }) => {
    this.setState({ bodies: null, error: '' });
    if (!target.open) return;
    try {
      this.setState({ bodies: await readChange(this.props.entry.revision) });
    } catch (error) {
      this.setState({ error: /** @type {Error} */ (error).message });
    }
  };

  /** @param {MouseEvent} event */
  onRevert = async (event) => {
    if (this.state.isBusy || event.detail > 1) return;
    this.setState({ isBusy: true });
    await revert(this.props.entry);
    this.setState({ isBusy: false });
    this.props.onReverted();
  };

  render() {
    const { kind, path, revision, by } = /** @type {HistoryEntry} */ (this.props.entry);
    const { bodies, error, isBusy } = this.state;
    const name = formatRelativePath(path, this.props.path);
    const action = kind === 'deleted' ? 'Restore' : 'Revert';
    const open = (/** @type {MouseEvent} */ event) => {
      if (event.ctrlKey || event.metaKey || event.shiftKey) return;
      event.preventDefault();
      this.props.go(path);
    };
    return html`
      <li data-revision=${revision}>
        <details onToggle=${this.onToggle}>
          <summary>
            ${name !== '' && html`<span class="file mono">${name}</span>`}
            <span class="revision mono"><span class="sr">revision </span>${formatNumber(revision)}</span>
            <span class=${`kind ${kind}`}>${kind}</span>
            ${renderAuthor(by)}
          </summary>
          <div class="change">
            ${bodies !== null ? html`<${Diff} ...${bodies} />` : html`<p class=${error === '' ? 'dim' : 'message bad'}>${error || 'loading'}</p>`}
            ${name !== '' && html`<a href=${toUrl(path)} onClick=${open}>Go to ${name}</a>`}
          </div>
        </details>
        ${this.props.isRevertible && html`<button type="button" aria-disabled=${isBusy} aria-label=${`${action} ${path}, revision ${revision}`} onClick=${this.onRevert}>${action}</button>`}
      </li>
    `;
  }
}

/**
 * The changes at or below a path, latest first. Use the path as its key.
 * Props: `path`, the stream's `welcome`, the node's `revision`, `hasForeignLease` and `go`.
 */
export class History extends Component {
  /** @type {{ page: HistoryPage | null, bulkChanges: readonly BulkChange[], error: string }} */
  state = { page: null, bulkChanges: [], error: '' };
  /** @type {{ current: HTMLElement | null }} */
  list = createRef();
  /** @type {AbortController | null} */
  request = null;
  notBeforeMs = 0;
  /** True after "Show older changes" has pushed the latest changes out of the list. */
  isDetached = false;

  componentDidMount() {
    void this.load('latest');
  }

  /** @param {{ welcome: unknown }} previous */
  componentDidUpdate(previous) {
    // The stream reconnects when the user's permissions change.
    if (previous.welcome !== this.props.welcome) return void this.load('latest');
    const { page } = this.state;
    const isBehind = page === null || this.props.revision > page.to;
    const isDue = this.request === null && performance.now() >= this.notBeforeMs;
    if (isBehind && isDue && !this.isPaused()) void this.load('newer');
  }

  componentWillUnmount() {
    this.request?.abort();
  }

  /** New rows must not move a button under the pointer, or push away a diff that is being read. */
  isPaused() {
    const list = this.list.current;
    const isPointedAt = matchMedia('(hover: hover)').matches && list?.matches(':hover') === true;
    return this.isDetached || isPointedAt || Boolean(list?.querySelector('[open]'));
  }

  /** @param {'latest' | 'newer' | 'older'} which */
  async load(which) {
    const known = which === 'latest' ? null : this.state.page;
    const range = known && (which === 'older' ? `&max=${known.from - 1}` : `&min=${known.to + 1}`);
    this.request?.abort();
    const request = new AbortController();
    this.request = request;
    try {
      const url = `/$history?path=${encodeURIComponent(this.props.path)}${range ?? ''}`;
      /** @type {HistoryPage} */
      const page = await getJson(url, request.signal);
      if (request.signal.aborted) return;
      const merged = this.merge(known, page, which === 'older');
      const isSame = known !== null && page.entries.length === 0;
      const bulkChanges = isSame
        ? this.state.bulkChanges
        : await this.loadBulkChanges(merged, request.signal);
      if (request.signal.aborted) return;
      this.setState({ page: merged, bulkChanges, error: '' });
      this.notBeforeMs = performance.now() + pollMs;
    } catch (error) {
      if (request.signal.aborted) return;
      this.setState({ error: /** @type {Error} */ (error).message });
      this.notBeforeMs = performance.now() + retryMs;
    }
    this.request = null;
  }

  /**
   * @param {HistoryPage} page @param {AbortSignal} signal
   * @returns {Promise<BulkChange[]>}
   */
  async loadBulkChanges({ entries }, signal) {
    const { path } = this.props;
    const below = entries.filter((entry) => entry.path !== path && canEdit(entry.path));
    if (below.length < 2) return [];
    const range = `min=${below.at(-1)?.revision}&max=${below[0]?.revision}`;
    return (await getJson(`/$changes?path=${encodeURIComponent(path)}&${range}`, signal)).changes;
  }

  /**
   * Joins two adjacent pages, and drops the entries beyond `entriesMax` at the other end.
   * @param {HistoryPage | null} known @param {HistoryPage} page @param {boolean} isOlder
   * @returns {HistoryPage}
   */
  merge(known, page, isOlder) {
    if (known === null) this.isDetached = false;
    if (known === null || (!isOlder && page.from > known.to + 1)) return page;
    if (isOlder) {
      const entries = [...known.entries, ...page.entries];
      this.isDetached ||= entries.length > entriesMax;
      return { ...page, to: known.to, entries: entries.slice(-entriesMax) };
    }
    const entries = [...page.entries, ...known.entries];
    const last = entries[entriesMax - 1];
    if (last === undefined) return { ...known, to: page.to, entries };
    const from = last.revision;
    return { to: page.to, from, isOldest: false, entries: entries.slice(0, entriesMax) };
  }

  refresh = () => this.load(this.isDetached ? 'latest' : 'newer');

  /** @param {HistoryPage} page */
  renderEnd({ entries, from, isOldest }) {
    if (!isOldest)
      return html`<p><button type="button" onClick=${() => this.load('older')}>Show older changes</button></p>`;
    if (from <= 1)
      return html`<p class="dim end">${entries.length === 0 ? 'No changes' : 'No earlier changes'} since the cluster was created.</p>`;
    return html`<p class="dim end">${entries.length === 0 ? 'No recent changes. ' : ''}This node's history starts at revision ${formatNumber(from)}; it no longer has earlier changes.</p>`;
  }

  render() {
    const { path, revision, hasForeignLease, go } = this.props;
    const { page, bulkChanges, error } = this.state;
    const isPaused = page !== null && this.isPaused() && (this.isDetached || revision > page.to);
    const changeByRevision = new Map(bulkChanges.map((change) => [change.lastRevision, change]));
    const renderUndo = (/** @type {BulkChange | undefined} */ change) =>
      change
        ? html`
      <li key=${-change.lastRevision} class="bulk">
        <span>Several files were ${change.isDeletion ? 'deleted' : 'changed'} together${change.isGuess && ' (a guess)'}.</span>
        ${renderButton(change.isDeletion ? 'Undo deletion' : 'Undo change', () => undoChange(path, change.lastRevision).then(this.refresh))}
      </li>`
        : [];
    const renderEntry = (/** @type {HistoryEntry} */ entry) => html`
      <${Change} key=${entry.revision} entry=${entry} path=${path} go=${go} onReverted=${this.refresh}
        isRevertible=${canEdit(entry.path) && !hasForeignLease} />`;
    return html`
      <section class="history" aria-labelledby="history-title">
        <div class="title">
          <h3 id="history-title">History${formatEtcdKey(path) !== null && html` <span class="dim">by tree revision</span>`}</h3>
          ${isPaused && html`<span class="dim">paused <button type="button" class="plain" onClick=${this.refresh}>Refresh</button></span>`}
        </div>
        ${page !== null && page.entries.length > 0 && html`<ol key="list" ref=${this.list}>${page.entries.flatMap((entry) => [renderUndo(changeByRevision.get(entry.revision)), renderEntry(entry)].flat())}</ol>`}
        ${error !== '' && html`<p class="message bad">Cannot load the history: ${error}</p>`}
        ${page !== null ? this.renderEnd(page) : error === '' && html`<p class="dim">loading</p>`}
      </section>
    `;
  }
}
