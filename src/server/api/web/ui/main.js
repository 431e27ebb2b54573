/** @import { WebMessage } from '../messages.ts' */
/** @import { BodyFormat } from './body.js' */
/** @import { Item, TreeProps } from './tree.js' */
/** @import { Resumed } from './warnings.js' */
/** @import { ReportQuery } from '../reports/types.ts' */
/** @import { Section } from './reports/reports.js' */
import { BannerLine } from './banner.js';
import { confirmSignOut, UnsavedFiles } from './editing/unsaved.js';
import { DetailsPane } from './file.js';
import { formatDuration, formatNumber } from './format.js';
import { html } from './html.js';
import { isDirectory, Model } from './model.js';
import { ancestorPaths, isPath, parentPath, parseLocation, toUrl } from './paths.js';
import { ReportView } from './reports/report-view.js';
import { OpenReport, parseReportUrl, reportPages, toReportUrl } from './reports/reports.js';
import { Previews } from './search/previews.js';
import { noTerms, TreeSearch } from './search/tree-search.js';
import { session } from './session.js';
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
const resumedMs = 6000;

const model = new Model();
/** Its query is `null` while the page shows the tree. */
const openReport = new OpenReport();
const stream = new Stream({ opened: onConnected, message: onMessage, changed: () => draw() });
const previews = new Previews(draw);
const search = new TreeSearch({ model, openList, closeList, draw, onTermsChanged });
/** @type {{ form: BodyFormat | null, resumed: Resumed | null }} */
const page = { form: null, resumed: null };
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
const app = /** @type {HTMLElement} */ (document.getElementById('app'));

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
  if (openReport.query !== null) stream.send({ kind: 'report', query: openReport.query });
  if (getSection() === 'cluster') stream.send({ kind: 'cluster', on: true });
}

/** @param {WebMessage} received */
function onMessage(received) {
  model.take(received, performance.now());
  openReport.take(received, performance.now());
  if (received.kind === 'now') session.hasEtcd = received.hasEtcd;
  if (received.kind === 'welcome') {
    session.cluster = received.cluster;
    // The cluster or the user's permissions may have changed.
    previews.clear();
    if (search.valueSearch !== null) search.repeat();
  }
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
    if (id.startsWith('f') || path === '/' || path === linkedPath) continue;
    const line = model.lineAt(path);
    if (
      !model.open.has(`d${parentPath(path)}`) ||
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
function toggle(path, open = !model.open.has(`d${path}`)) {
  if (search.isActive) return;
  if (open) openList(`d${path}`);
  else closeBelow(`d${path}`);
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
  setReport(null);
  search.set(noTerms);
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
  for (const directory of [...ancestorPaths(path), path]) {
    const list = `d${directory}`;
    if (!model.open.has(list)) openList(list);
  }
  linkedPath = path === '/' ? null : path;
  model.select(path);
  stream.send({ kind: 'look', path });
}

function onTermsChanged() {
  setUrl(false);
  draw();
}

const getSection = () =>
  openReport.query === null ? 'tree' : reportPages[openReport.query.name].section;

/** @param {ReportQuery | null} query `null` for the tree. */
function setReport(query) {
  if (query === null && openReport.query === null) return;
  const wasCluster = getSection() === 'cluster';
  openReport.open(query);
  stream.send({ kind: 'report', query });
  if (wasCluster !== (getSection() === 'cluster'))
    stream.send({ kind: 'cluster', on: !wasCluster });
}

/** Changes the search or filter of the report. @param {Partial<ReportQuery>} changes */
function refine(changes) {
  if (openReport.query === null) return;
  setReport({ ...openReport.query, after: '', ...changes });
  setUrl(false);
  draw();
}

/** Follows a link without reloading the page. @param {string} url */
function navigate(url) {
  history.pushState(null, '', url);
  followUrl();
  drawNow();
  if (document.activeElement === document.body) document.getElementById('page-title')?.focus();
}

function formatTreeUrl() {
  const terms = Object.entries(search.terms).filter(([, text]) => text !== '');
  return `${toUrl(model.selected)}${terms.length > 0 ? '?' : ''}${new URLSearchParams(terms)}`;
}

/** @param {boolean} addsHistoryEntry Whether to add a history entry. */
function setUrl(addsHistoryEntry) {
  const url = openReport.query === null ? formatTreeUrl() : toReportUrl(openReport.query);
  try {
    if (addsHistoryEntry) history.pushState(null, '', url);
    else history.replaceState(null, '', url);
  } catch {
    // Browsers rate-limit history updates. The next update corrects the URL.
  }
}

function followUrl() {
  setReport(parseReportUrl(location));
  if (openReport.query === null) {
    const { path, ...terms } = parseLocation(location);
    search.set(terms);
    revealPath(path);
  }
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
  const { query } = openReport;
  return `${cluster} ${query === null ? model.selected : query.subject || query.name} doozer viewer`;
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
        ${tab('tree', 'Tree')}${tab('services', 'Services')}${tab('locks', 'Locks')}${tab('cluster', 'Cluster')}
      </nav>
      <${NodeSummary} nowMs=${nowMs} />
      <${Account} onSignOut=${confirmSignOut} />
    </header>
    <${BannerLine} banner=${banner} tryNow=${() => stream.tryNow()} />
    <${UnsavedFiles} except=${openReport.query === null ? model.selected : null} go=${go} />
    <div class=${`content${isStale ? ' stale' : ''}`}>
      ${openReport.query === null ? html`<${SplitView} nowMs=${nowMs} />` : html`<${ReportView} ...${{ model, open: openReport, query: openReport.query, nowMs, refine, navigate }} />`}
    </div>
  `;
}

/** @param {Section | 'tree'} view @param {string} text */
function tab(view, text) {
  const url = view === 'tree' ? formatTreeUrl() : toReportUrl({ name: view });
  const alarms = view === 'cluster' ? (model.cluster?.alarms.length ?? 0) : 0;
  return html`
    <a href=${url} aria-current=${getSection() === view ? 'page' : undefined} onClick=${(
      /** @type {MouseEvent} */ event,
    ) => {
      if (event.ctrlKey || event.metaKey || event.shiftKey) return;
      event.preventDefault();
      if (url !== location.pathname + location.search) navigate(url);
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
  const props = { model, nowMs, draws, selected: model.selected, select, toggle, more };
  return html`
    <main class="split">
      <${TreeView} ...${props} />
      <${DetailsPane} model=${model} nowMs=${nowMs} form=${page.form} setForm=${setForm} page=${{ go, navigate, redraw: drawNow }} />
    </main>
  `;
}

/** @param {Omit<TreeProps, 'shown' | 'kind' | 'label' | 'cells'>} props */
function TreeView(props) {
  const { isActive } = search;
  return html`
      <section class=${`left${isActive ? ' results' : ''}`} aria-label="Tree">
        ${search.render()}
        <div class="head dim" aria-hidden="true"><span>name</span><span class="value">value</span><span class="size">size</span><span class="rev">revision</span></div>
        <${Tree} ...${props} shown=${search.toLines()} kind=${isActive ? null : 'd'}
          label=${isActive ? 'Search results' : 'Files'} cells=${renderCells} />
      </section>
  `;
}

/** @param {Item} item */
function renderCells(item) {
  const { path, line } = item;
  if ('entries' in line.row) return fileCells(item);
  return fileCells(
    item,
    search.valueSearch?.matchByPath.get(path) ?? previews.get(path, line.row.revision),
  );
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
  if (
    event.key === '/' &&
    !isTyping &&
    document.querySelector('dialog') === null &&
    !event.ctrlKey &&
    !event.metaKey
  ) {
    (document.getElementById('filter') ?? document.getElementById('search'))?.focus();
    event.preventDefault();
  }
});

openList('d/');
followUrl();
setUrl(false);
drawNow();
void stream.connect();
