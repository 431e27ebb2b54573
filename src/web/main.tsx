// The web view's page, which tools/build/bundle-web.mjs bundles for the browser. This file connects the
// stream, the model and the URL, and redraws everything from the model. It may import only pure
// modules, and it writes text from users to the page only as text.
import { render } from 'preact';
import { errorMessage, formatDuration, limits } from '../base/index.ts';
import type { WebMessage } from '../server/api/web/page-types/index.ts';
import { BannerLine } from './banner.tsx';
import type { BodyFormat } from './body.tsx';
import { hideOverlaysIfSignedOut } from './editing/confirm.tsx';
import { dropUnchangedDrafts } from './editing/drafts.ts';
import { confirmSignOut, UnsavedFiles } from './editing/unsaved.tsx';
import { DetailsPane } from './file.tsx';
import { recoverFocus } from './focus.ts';
import { formatNumber } from './format.ts';
import { Link } from './link.tsx';
import { directoryList, encodeListId, type ListId } from './list-id.ts';
import { loadOperations, resetOperations } from './load-operations.ts';
import { isDirectory, Model, type OpenList } from './model.ts';
import { ancestorPaths, baseName, isPath, parentPath, parseLocation, toUrl } from './paths.ts';
import { Refresher } from './reports/refresher.ts';
import { loadReportView, ReportPage } from './reports/report-page.tsx';
import {
  OpenReport,
  parseReportUrl,
  reportPages,
  type Section,
  toReportUrl,
} from './reports/reports.ts';
import type { ReportQuery } from './reports/types.ts';
import { Previews } from './search/previews.tsx';
import { noTerms, TreeSearch } from './search/tree-search.tsx';
import { knownSession, session } from './session.ts';
import { Account, SignIn } from './sign-in.tsx';
import { Stream } from './stream.ts';
import { fileCells, type Item, measureNames, Tree } from './tree.tsx';
import { clearEntry, getSearchedValue, isForeignEntry, recordEntry } from './visits.ts';
import { type Resumed, selectBanner } from './warnings.ts';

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
const openReport = new OpenReport(draw);
const statusRefresher = new Refresher(refreshStatus, () =>
  getSection() === 'cluster' ? limits.webStatusMs : limits.webStatusIdleMs,
);
const stream = new Stream({ onOpened: onConnected, onMessage, onLinkChanged: draw });
const previews = new Previews(draw);
const search = new TreeSearch({ model, previews, openList, closeList, draw, go, onTermsChanged });
const page: { form: BodyFormat | null; resumed: Resumed | null } = { form: null, resumed: null };
/** The path that a link opened, until the node reports whether it is a file or a directory. */
let linkedPath: string | null = null;
/** The path that a link opened, whose row may be beyond the first page of its directory. */
let soughtPath: string | null = null;
let wasStep = false;
let drawnAtMs = 0;
let frame: number | null = null;
let ticker = 0;
const app = document.getElementById('app') as HTMLElement;

function openList(id: ListId, pages = 1): void {
  model.openList(id, pages);
  stream.send({ kind: 'open', list: encodeListId(id), pages });
}

function closeList(id: ListId): void {
  model.closeList(id);
  stream.send({ kind: 'close', list: encodeListId(id) });
}

/** Subscribes to everything that is open. Runs on every connect and reconnect. */
function onConnected(): void {
  const from = model.latestRevision === 0 ? null : model.latestRevision;
  page.resumed = from === null ? null : { from, to: from, atMs: performance.now() };
  stream.send({ kind: 'hello', from, cluster: model.welcome?.cluster ?? null });
  for (const [list, { pages }] of model.open) stream.send({ kind: 'open', list, pages });
  if (isPath(model.selected)) stream.send({ kind: 'look', path: model.selected });
  if (getSection() === 'cluster') stream.send({ kind: 'cluster', on: true });
}

async function refreshStatus(): Promise<void> {
  await knownSession;
  const { lossCount } = stream;
  // A read that the loss of the node has interrupted says nothing about the cluster, and the banner explains it.
  const isUninterrupted = () => stream.lossCount === lossCount && stream.link.state !== 'lost';
  try {
    const facts = await (await loadOperations()).readClusterFacts();
    if (isUninterrupted()) model.applyStatus(facts, performance.now());
  } catch (error) {
    if (isUninterrupted()) model.failStatus(errorMessage(error));
  }
  draw();
}

function onMessage(received: WebMessage): void {
  const isReconnected = received.kind === 'welcome' && model.welcome !== null;
  model.applyMessage(received, performance.now());
  if (isReconnected) {
    resetOperations();
    openReport.reload();
  }
  if (isReconnected || received.kind === 'alarms')
    statusRefresher.refresh(getSection() === 'cluster' ? 0 : limits.webStatusMs);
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
    if (received.file !== null) closeList(directoryList(received.path));
    linkedPath = null;
  }
  if (received.kind === 'changes' || received.kind === 'listing') closeDeletedLists();
  if (received.kind === 'listing') extendListsToLink();
  draw();
}

/** Loads further pages of the directories that lead to a linked path, until they include it. */
function extendListsToLink(): void {
  if (soughtPath === null || soughtPath !== model.selected) return;
  const paths = [...ancestorPaths(soughtPath), soughtPath].slice(1);
  for (const path of paths.filter((each) => model.lineAt(each) === undefined)) {
    const list = model.getDirectory(parentPath(path) ?? '/');
    const isFull = list !== undefined && list.lines.size >= list.pages * limits.webRows;
    if (!isFull || list.more === 0 || list.pages >= limits.webRowPagesMax) continue;
    if ([...list.lines.keys()].every((name) => name < baseName(path))) loadNextPage(list);
  }
}

/** Closes the lists of deleted directories, except those that will show if the selected path returns. */
function closeDeletedLists(): void {
  for (const path of model.listOpenDirectories()) {
    const parent = parentPath(path);
    if (parent === null || `${model.selected}/`.startsWith(`${path}/`)) continue;
    const line = model.lineAt(path);
    const isDeleted = line !== undefined && (line.goneAtMs !== null || !isDirectory(line.row));
    if (isDeleted || model.getDirectory(parent) === undefined) closeList(directoryList(path));
  }
}

/** @param isStep True for an arrow key. Back skips the files that a run of those has passed. */
function select(path: string, isStep = false): void {
  if (path === model.selected && model.card !== null) return;
  const isNewEntry = path !== model.selected && !(isStep && wasStep);
  wasStep = isStep;
  dropUnchangedDrafts(path);
  model.select(path);
  stream.send({ kind: 'look', path });
  setUrl(isNewEntry);
  draw();
}

function toggle(path: string, open = model.getDirectory(path) === undefined): void {
  if (search.isActive) return;
  if (open) openList(directoryList(path));
  else closeSubtree(path);
  draw();
}

function closeSubtree(directory: string): void {
  for (const path of model.listOpenDirectories())
    if (path === directory || ancestorPaths(path).includes(directory))
      closeList(directoryList(path));
}

function loadNextPage({ id, pages }: OpenList): void {
  openList(id, pages + 1);
  draw();
}

/** Navigates to a path in the tree view. */
function go(path: string): void {
  setReport(null);
  search.set(noTerms);
  revealPath(path);
  setUrl(true);
  draw();
}

/** Expands and selects a path, including its ancestors. */
function revealPath(path: string): void {
  if (!isPath(path)) return model.selectNothing(path);
  const directories = [...ancestorPaths(path), path];
  makeRoomFor(directories);
  for (const directory of directories) {
    if (model.getDirectory(directory) === undefined) openList(directoryList(directory));
  }
  linkedPath = path === '/' ? null : path;
  soughtPath = linkedPath;
  wasStep = false;
  dropUnchangedDrafts(path);
  model.select(path);
  extendListsToLink();
  stream.send({ kind: 'look', path });
}

/** Closes the directories that were opened first, if the limit would keep these from opening. */
function makeRoomFor(directories: readonly string[]): void {
  const listOthers = () =>
    model.listOpenDirectories().filter((each) => !directories.includes(each));
  for (const other of listOthers())
    if (listOthers().length + directories.length > limits.webListsMax) closeSubtree(other);
}

function onTermsChanged(): void {
  setUrl(false);
  draw();
}

const getSection = () =>
  openReport.query === null ? 'tree' : reportPages[openReport.query.name].section;

/** @param query `null` for the tree. */
function setReport(query: ReportQuery | null): void {
  if (query === null && openReport.query === null) return;
  const wasCluster = getSection() === 'cluster';
  openReport.open(query);
  if (wasCluster !== (getSection() === 'cluster'))
    stream.send({ kind: 'cluster', on: !wasCluster });
  if (!wasCluster && getSection() === 'cluster') statusRefresher.refresh();
}

/** Changes the search or filter of the report. */
function refine(changes: Partial<ReportQuery>): void {
  if (openReport.query === null) return;
  setReport({ ...openReport.query, after: '', ...changes });
  setUrl(false);
  draw();
}

/** Follows a link without reloading the page. */
function navigate(url: string, searchedValue = ''): void {
  recordEntry(url, searchedValue, true);
  followUrl();
  drawNow();
  if (document.activeElement === document.body) document.getElementById('page-title')?.focus();
}

function formatTreeUrl(): string {
  const { filter } = search.terms;
  return toUrl(model.selected) + (filter === '' ? '' : `?${new URLSearchParams({ filter })}`);
}

function setUrl(addsHistoryEntry: boolean): void {
  const url = openReport.query === null ? formatTreeUrl() : toReportUrl(openReport.query);
  recordEntry(url, openReport.query === null ? search.terms.value : '', addsHistoryEntry);
}

function followUrl(): void {
  if (isForeignEntry()) clearEntry();
  setReport(parseReportUrl(location));
  if (openReport.query === null) {
    const { path, filter, value } = parseLocation(location);
    search.set({ filter, value: value || getSearchedValue() });
    revealPath(path);
  }
  draw();
}

/** Schedules a throttled redraw. */
function draw(): void {
  if (frame !== null) return;
  const waitMs = Math.max(0, drawMs - (performance.now() - drawnAtMs));
  frame = setTimeout(() => {
    frame = null;
    drawNow();
  }, waitMs);
}

function drawNow(): void {
  const nowMs = performance.now();
  drawnAtMs = nowMs;
  const isFading = model.sweep(nowMs);
  if (page.resumed !== null && nowMs - page.resumed.atMs > resumedMs) page.resumed = null;
  model.isDisconnected = stream.link.state === 'lost';
  render(<App nowMs={nowMs} />, app);
  hideOverlaysIfSignedOut();
  recoverFocus();
  const { title } = document;
  const wanted = formatTitle();
  if (title !== wanted) document.title = wanted;
  clearTimeout(ticker);
  ticker = setTimeout(draw, isFading ? fadeMs : ageMs);
}

function formatTitle(): string {
  const cluster = model.welcome?.clusterName;
  if (cluster === undefined) return document.title;
  const { query } = openReport;
  return `${cluster} ${query === null ? model.selected : query.subject || query.name} doozer viewer`;
}

type FrameProps = { readonly nowMs: number };

function App({ nowMs }: FrameProps) {
  if (session.needsSecret) return <SignIn onSignedIn={() => stream.tryNow()} />;
  const { link, heardAtMs } = stream;
  const { now, latestRevision, wanted, replaced, refused } = model;
  const banner = selectBanner({
    link,
    now,
    latestRevision,
    wanted,
    nowMs,
    heardAtMs,
    resumed: page.resumed,
    replaced,
    refused,
  });
  const isStale = link.state === 'lost' || banner?.tone === 'bad';
  return (
    <>
      <header>
        <h1>
          <span class="brand">doozer</span> <b>{model.welcome?.clusterName ?? ''}</b>
        </h1>
        <nav aria-label="Views">
          <Tab view="tree" label="Tree" />
          <Tab view="services" label="Services" />
          <Tab view="locks" label="Locks" />
          <Tab view="cluster" label="Cluster" />
        </nav>
        <NodeSummary nowMs={nowMs} />
        <Account onSignOut={confirmSignOut} />
      </header>
      <BannerLine banner={banner} onRetry={() => stream.tryNow()} />
      <UnsavedFiles openPath={openReport.query === null ? model.selected : null} onSelect={go} />
      <div class={`content${isStale ? ' stale' : ''}`}>
        {openReport.query === null ? (
          <SplitView nowMs={nowMs} />
        ) : (
          <ReportPage
            model={model}
            open={openReport}
            query={openReport.query}
            nowMs={nowMs}
            refine={refine}
            navigate={navigate}
          />
        )}
      </div>
    </>
  );
}

type TabProps = { readonly view: Section | 'tree'; readonly label: string };

function Tab({ view, label }: TabProps) {
  const url = view === 'tree' ? formatTreeUrl() : toReportUrl({ name: view });
  const alarms =
    view === 'cluster' ? Math.max(model.alarmCount, model.cluster?.alarms.length ?? 0) : 0;
  const onFollow = () => {
    if (url !== location.pathname + location.search)
      navigate(url, view === 'tree' ? search.terms.value : '');
  };
  return (
    <Link href={url} isCurrent={getSection() === view} onFollow={onFollow}>
      {label}
      {alarms > 0 && (
        <>
          {' '}
          <span class="badge">
            {alarms}
            <span class="sr"> alarms</span>
          </span>
        </>
      )}
    </Link>
  );
}

/** Shows which node this is and the age of its data. */
function NodeSummary({ nowMs }: FrameProps) {
  const { welcome, now, nowAtMs } = model;
  if (welcome === null || now === null) return <p class="standing">connecting</p>;
  const age =
    now.ageMs === null ? 'age unknown' : `${formatDuration(now.ageMs + nowMs - nowAtMs)} old`;
  return (
    <p class="standing">
      <span class="mono" title={`id ${welcome.node}`}>
        {welcome.address}
      </span>
      <span class={`part ${now.role}`}>{now.role === 'preCandidate' ? 'candidate' : now.role}</span>
      <span>
        revision{' '}
        <b class="mono" id="revision">
          {formatNumber(Math.max(model.latestRevision, now.revision))}
        </b>
      </span>
      <span class="age">{age}</span>
    </p>
  );
}

/** A list next to the details of its selected item. */
function SplitView({ nowMs }: FrameProps) {
  return (
    <main class="split">
      <TreeView nowMs={nowMs} />
      <DetailsPane
        model={model}
        nowMs={nowMs}
        form={page.form}
        setForm={setForm}
        page={{ go, navigate, redraw: drawNow }}
      />
    </main>
  );
}

function TreeView({ nowMs }: FrameProps) {
  const { isActive } = search;
  const lines = search.toLines();
  return (
    <section
      class={`left${isActive ? ' results' : ''}`}
      aria-label="Tree"
      style={{ '--longest-name': `${measureNames(lines)}px` }}
    >
      {search.render()}
      <div class="head dim" aria-hidden="true">
        <span>name</span>
        <span class="value">value</span>
        <span class="size">size</span>
        <span class="rev">revision</span>
      </div>
      <Tree
        model={model}
        nowMs={nowMs}
        selected={model.selected}
        select={select}
        toggle={toggle}
        loadNextPage={loadNextPage}
        shown={lines}
        isFlat={isActive}
        label={isActive ? 'Search results' : 'Files'}
        cells={renderCells}
      />
    </section>
  );
}

function renderCells(item: Item) {
  const { path, line } = item;
  if ('entries' in line.row) return fileCells(item);
  return fileCells(
    item,
    search.valueSearch?.matchByPath.get(path) ?? previews.get(path, line.row.revision),
  );
}

function setForm(form: BodyFormat): void {
  page.form = form;
  draw();
}

addEventListener('popstate', followUrl);
addEventListener('keydown', (event) => {
  // The editor is in a shadow root, which hides it from `event.target`.
  const [target] = event.composedPath();
  const isTyping =
    target instanceof HTMLInputElement ||
    (target instanceof HTMLElement && target.isContentEditable);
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

openList(directoryList('/'));
// The tab of the cluster shows its alarms, but the first view comes first.
statusRefresher.refresh(limits.webStatusMs);
setTimeout(() => void loadReportView(), limits.webStatusMs);
followUrl();
setUrl(false);
drawNow();
void stream.connect();
