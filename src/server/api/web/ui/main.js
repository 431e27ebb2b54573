/** @import { WebMessage } from '../messages.ts' */
/** @import { BodyFormat } from './file.js' */
/** @import { TreeProps } from './tree.js' */
/** @import { Resumed } from './warnings.js' */
/** @typedef {'tree' | 'services' | 'cluster'} View */
import { BannerLine } from './banner.js';
import { ClusterView } from './cluster.js';
import { DetailsPane } from './file.js';
import { formatDuration, formatNumber } from './format.js';
import { html } from './html.js';
import { isDirectory, Model } from './model.js';
import {
  ancestorPaths,
  baseName,
  clusterUrl,
  filterToGlob,
  isPath,
  isServicePath,
  parentPath,
  parseLocation,
  servicesDirectory,
  toServicesUrl,
  toUrl,
} from './paths.js';
import { Services } from './services.js';
import { session, signOut } from './session.js';
import { Account, SignIn } from './sign-in.js';
import { Stream } from './stream.js';
import { fileCells, Tree } from './tree.js';
import { render } from './vendor/preact.js';
import { selectBanner } from './warnings.js';

/**
 * The minimum interval between redraws. The next two constants are the redraw intervals for fading
 * rows and for displayed ages.
 */
const drawMs = 50;
const fadeMs = 120;
const ageMs = 500;
/** The debounce delay of the filter field. */
const typingMs = 250;
const resumedMs = 6000;

const model = new Model();
const stream = new Stream({ opened: onConnected, message: onMessage, changed: () => draw() });
/**
 * `filterInput` is the text in the field, which every draw writes back; `filter` follows it after `typingMs`.
 * @type {{ view: View, filter: string, filterInput: string, form: BodyFormat | null, resumed: Resumed | null }}
 */
const page = { view: 'tree', filter: '', filterInput: '', form: null, resumed: null };
/**
 * The path that a link opened, until the node reports whether it is a file or a directory.
 * @type {string | null}
 */
let linkedPath = null;
let draws = 0;
let drawnAtMs = 0;
/** @type {number | null} */
let frame = null;
let ticker = 0;
let typing = 0;
const app = /** @type {HTMLElement} */ (document.getElementById('app'));

/** Returns the kind of list that the current view uses for a directory. */
const listKind = () => (page.view === 'services' ? 's' : 'd');

/** @param {string} list @param {number} [pages] */
function openList(list, pages = 1) {
  model.openList(list, pages);
  stream.send({ kind: 'open', list, pages });
}

/** @param {string} list */
function closeList(list) {
  model.closeList(list);
  stream.send({ kind: 'close', list });
}

/** Subscribes to everything that is open. Runs on every connect and reconnect. */
function onConnected() {
  const from = model.seen === 0 ? null : model.seen;
  page.resumed = from === null ? null : { from, to: from, atMs: performance.now() };
  stream.send({ kind: 'hello', from, cluster: model.welcome?.cluster ?? null });
  for (const { id, pages } of model.open.values()) stream.send({ kind: 'open', list: id, pages });
  if (isPath(model.selected)) stream.send({ kind: 'look', path: model.selected });
  if (page.view === 'cluster') stream.send({ kind: 'cluster', on: true });
}

/** @param {WebMessage} received */
function onMessage(received) {
  model.take(received, performance.now());
  if (received.kind === 'welcome' && page.resumed !== null) page.resumed.to = received.revision;
  if (received.kind === 'file' && received.path === linkedPath) {
    // The link points to a file, so there is no directory to open.
    if (received.file !== null) closeList(`d${linkedPath}`);
    linkedPath = null;
  }
  if (received.kind === 'changes' || received.kind === 'listing') closeDeletedLists();
  draw();
}

/** Closes the lists of deleted directories. */
function closeDeletedLists() {
  for (const id of [...model.open.keys()]) {
    const path = id.slice(1);
    const kind = id.startsWith('s') ? 's' : 'd';
    const isFirst = path === (kind === 's' ? servicesDirectory : '/');
    if (id.startsWith('g') || isFirst || path === linkedPath) continue;
    const line = model.lineAt(path, kind);
    if (
      !model.open.has(kind + parentPath(path)) ||
      (line !== undefined && (line.goneAtMs !== null || !isDirectory(line.row)))
    )
      closeList(id);
  }
}

/** @param {string} path */
function select(path) {
  if (path === model.selected && model.card !== null) return;
  model.select(path);
  stream.send({ kind: 'look', path });
  setUrl(false);
  draw();
}

/** @param {string} path @param {boolean} [open] */
function toggle(path, open = !model.open.has(listKind() + path)) {
  if (page.view === 'tree' && page.filter !== '') return;
  if (open) openList(listKind() + path);
  else closeBelow(listKind() + path);
  draw();
}

/** @param {string} list */
function closeBelow(list) {
  for (const id of model.closeBelow(list)) stream.send({ kind: 'close', list: id });
}

/** @param {string} list */
function more(list) {
  openList(list, (model.open.get(list)?.pages ?? 1) + 1);
  draw();
}

/**
 * Navigates to a path in the tree view.
 * @param {string} path
 */
function go(path) {
  enter('tree');
  setFilter('');
  revealPath(path);
  setUrl(true);
  draw();
}

/**
 * Expands and selects a path, including its ancestors.
 * @param {string} path
 */
function revealPath(path) {
  if (!isPath(path)) return model.selectNothing(path);
  const isTree = page.view !== 'services';
  for (const directory of [...ancestorPaths(path), path]) {
    const list = listKind() + directory;
    if (!model.open.has(list) && (isTree || isServiceDirectory(directory))) openList(list);
  }
  linkedPath = path === '/' || !isTree ? null : path;
  model.select(path);
  stream.send({ kind: 'look', path });
}

/**
 * Returns true for the directory of all services or of one service.
 * @param {string} path
 */
const isServiceDirectory = (path) => isServicePath(path) && path.split('/').length <= 3;

/** Replaces both the filter and the text in its field. @param {string} text */
function setFilter(text) {
  clearTimeout(typing);
  page.filterInput = text;
  applyFilter(text);
}

/** @param {string} text */
function applyFilter(text) {
  const [before, after] = [filterToGlob(page.filter), filterToGlob(text)];
  page.filter = text;
  if (before === after) return;
  if (before !== null) closeList(`g${before}`);
  if (after !== null && text !== '') openList(`g${after}`);
}

/** @param {Event} event */
function onFilterInput({ target }) {
  page.filterInput = /** @type {HTMLInputElement} */ (target).value;
  clearTimeout(typing);
  typing = setTimeout(() => {
    applyFilter(page.filterInput.trim());
    setUrl(false);
    draw();
  }, typingMs);
}

/** @param {View} view */
function enter(view) {
  if (view === page.view) return;
  if (page.view === 'services') closeBelow(`s${servicesDirectory}`);
  page.view = view;
  stream.send({ kind: 'cluster', on: view === 'cluster' });
}

/** @param {View} view */
function show(view) {
  if (view === page.view) return;
  enter(view);
  const { selected } = model;
  if (view === 'services') revealPath(isServicePath(selected) ? selected : servicesDirectory);
  else if (view === 'tree' && model.lineAt(selected) === undefined) revealPath(selected);
  setUrl(true);
  draw();
}

/** @param {boolean} addsHistoryEntry Whether to add a history entry. */
function setUrl(addsHistoryEntry) {
  const query = page.filter === '' ? '' : `?filter=${encodeURIComponent(page.filter)}`;
  const urls = {
    tree: `${toUrl(model.selected)}${query}`,
    services: toServicesUrl(model.selected),
    cluster: clusterUrl,
  };
  const url = urls[page.view];
  try {
    if (addsHistoryEntry) history.pushState(null, '', url);
    else history.replaceState(null, '', url);
  } catch {
    // Browsers rate-limit history updates. The next update corrects the URL.
  }
}

function followUrl() {
  const { view, path, filter } = parseLocation(location);
  enter(view);
  if (view === 'tree') setFilter(filter);
  if (view !== 'cluster') revealPath(path);
  draw();
}

/** Schedules a throttled redraw. */
function draw() {
  if (frame !== null) return;
  const waitMs = Math.max(0, drawMs - (performance.now() - drawnAtMs));
  frame = setTimeout(() => {
    frame = null;
    drawNow();
  }, waitMs);
}

function drawNow() {
  const nowMs = performance.now();
  drawnAtMs = nowMs;
  draws += 1;
  const isFading = model.sweep(nowMs);
  if (page.resumed !== null && nowMs - page.resumed.atMs > resumedMs) page.resumed = null;
  render(html`<${App} nowMs=${nowMs} />`, app);
  const { title } = document;
  const wanted = formatTitle();
  if (title !== wanted) document.title = wanted;
  clearTimeout(ticker);
  ticker = setTimeout(draw, isFading ? fadeMs : ageMs);
}

function formatTitle() {
  const cluster = model.welcome?.clusterName;
  if (cluster === undefined) return document.title;
  return `${cluster} ${page.view === 'tree' ? model.selected : page.view} doozer viewer`;
}

/** @param {{ nowMs: number }} props */
function App({ nowMs }) {
  if (session.needsSecret) return html`<${SignIn} onSignedIn=${() => stream.tryNow()} />`;
  const { link, heardAtMs } = stream;
  const { now, seen, wanted, replaced, refused } = model;
  const banner = selectBanner({
    link,
    now,
    seen,
    wanted,
    nowMs,
    heardAtMs,
    resumed: page.resumed,
    replaced,
    refused,
  });
  const isStale = link.state === 'lost' || banner?.tone === 'bad';
  return html`
    <header>
      <h1><span class="brand">doozer</span> <b>${model.welcome?.clusterName ?? ''}</b></h1>
      <nav aria-label="Views">
        ${tab('tree', 'Tree', toUrl(model.selected))}${tab('services', 'Services', toServicesUrl(model.selected))}${tab('cluster', 'Cluster', clusterUrl)}
      </nav>
      <${NodeSummary} nowMs=${nowMs} />
      <${Account} onSignOut=${signOut} />
    </header>
    <${BannerLine} banner=${banner} tryNow=${() => stream.tryNow()} />
    <div class=${`content${isStale ? ' stale' : ''}`}>
      ${page.view === 'cluster' ? html`<${ClusterView} model=${model} nowMs=${nowMs} />` : html`<${SplitView} nowMs=${nowMs} />`}
    </div>
  `;
}

/** @param {View} view @param {string} text @param {string} url */
function tab(view, text, url) {
  const alarms = view === 'cluster' ? (model.cluster?.alarms.length ?? 0) : 0;
  return html`
    <a href=${url} aria-current=${page.view === view ? 'page' : undefined} onClick=${(
      /** @type {MouseEvent} */ event,
    ) => {
      if (event.ctrlKey || event.metaKey || event.shiftKey) return;
      event.preventDefault();
      show(view);
    }}>${text}${alarms > 0 ? html` <span class="badge">${alarms}<span class="sr"> alarms</span></span>` : ''}</a>`;
}

/**
 * Shows which node this is and the age of its data.
 * @param {{ nowMs: number }} props
 */
function NodeSummary({ nowMs }) {
  const { welcome, now, nowAtMs } = model;
  if (welcome === null || now === null) return html`<p class="standing">connecting</p>`;
  const age =
    now.ageMs === null ? 'age unknown' : `${formatDuration(now.ageMs + nowMs - nowAtMs)} old`;
  return html`
    <p class="standing">
      <span class="mono" title=${`id ${welcome.node}`}>${welcome.address}</span>
      <span class=${`part ${now.role}`}>${now.role === 'preCandidate' ? 'candidate' : now.role}</span>
      <span>revision <b class="mono" id="revision">${formatNumber(Math.max(model.seen, now.revision))}</b></span>
      <span class="age">${age}</span>
    </p>
  `;
}

/**
 * A list next to the details of its selected item.
 * @param {{ nowMs: number }} props
 */
function SplitView({ nowMs }) {
  const isTree = page.view === 'tree';
  const props = { model, nowMs, draws, selected: model.selected, select, toggle, more };
  return html`
    <main class="split">
      ${isTree ? html`<${TreeView} ...${props} />` : html`<${Services} ...${props} />`}
      <${DetailsPane} model=${model} nowMs=${nowMs} kind=${listKind()} form=${page.form} setForm=${setForm} go=${go} />
    </main>
  `;
}

/** @param {Omit<TreeProps, 'shown' | 'kind' | 'label' | 'cells'>} props */
function TreeView(props) {
  const glob = page.filter === '' ? null : filterToGlob(page.filter);
  const isInvalid = page.filter !== '' && glob === null;
  const shown = glob === null ? model.shownTree() : model.shownMatches(glob);
  return html`
      <section class="left" aria-label="Tree">
        <form class="filter" role="search" onSubmit=${(/** @type {Event} */ event) => event.preventDefault()}>
          <label for="filter">Filter</label>
          <input id="filter" type="search" value=${page.filterInput} placeholder="part of a path, or a glob: /svc/**" spellcheck="false"
            autocomplete="off" autocapitalize="off" aria-invalid=${isInvalid} aria-describedby="filter-note" onInput=${onFilterInput} />
          <span id="filter-note" class="dim" role="status">${formatFilterNote(isInvalid, glob, shown.length)}</span>
        </form>
        <div class="head dim" aria-hidden="true"><span>name</span><span class="size">size</span><span class="rev">revision</span></div>
        <${Tree} ...${props} shown=${shown} kind=${glob === null ? 'd' : null}
          label=${glob === null ? 'Files' : `Files that match ${glob}`} cells=${fileCells} />
      </section>
  `;
}

/** @param {boolean} isInvalid @param {string | null} glob @param {number} count */
function formatFilterNote(isInvalid, glob, count) {
  if (isInvalid)
    return 'invalid glob: use letters, digits, . - _ : @ + = ~ , and the wildcards * and ?';
  if (glob === null) return '';
  const list = model.open.get(`g${glob}`);
  if (list?.loaded !== true) return 'searching';
  return list.more === 0 ? `${formatNumber(count)} found` : '';
}

/** @param {BodyFormat} form */
function setForm(form) {
  page.form = form;
  draw();
}

addEventListener('popstate', followUrl);
addEventListener('keydown', (event) => {
  const isTyping =
    event.target instanceof HTMLInputElement || event.target instanceof HTMLTextAreaElement;
  if (event.key === '/' && !isTyping && !event.ctrlKey && !event.metaKey) {
    document.getElementById('filter')?.focus();
    event.preventDefault();
  }
  if (event.key === 'Escape' && isTyping && baseName(event.target.id) === 'filter') {
    setFilter('');
    setUrl(false);
    draw();
  }
});

openList('d/');
followUrl();
setUrl(false);
drawNow();
void stream.connect();
