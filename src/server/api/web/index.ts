// The server side of the web view; the page is in `src/web`. `LiveView` streams the tree,
// services and cluster status to pages, and `LegacyEventStream` serves the dashboards of the
// original doozerd. This module only reads, and each page sees only what its secret may read.
// Updates are batched and bounded, so that open pages cannot stall the node.

export { scanChangesPage } from './bulk-changes.ts';
export { HistoryGoneError, scanUndoScope, scanWrites } from './changes.ts';
export { findEtcdFacts } from './etcd-facts.ts';
export { previewBody, searchBody } from './excerpts.ts';
export { scanFileChange, scanHistory } from './history.ts';
export { compileLegacyGlob, LegacyEventStream } from './legacy-event-stream.ts';
export type { LiveViewDeps, WebStream } from './live-view.ts';
export { LiveView } from './live-view.ts';
export type { ListRow, WebMessage, WebRequest } from './messages.ts';
export { PathFilter } from './path-filter.ts';
export { toProgramReport } from './program-report.ts';
export { reportNames } from './reports/types.ts';
export type {
  Excerpt,
  FilePage,
  FilePreview,
  PreviewPage,
  ReplacedPage,
  SearchPage,
  UndoSummary,
} from './route-types.ts';
export { toSessionFacts } from './session-facts.ts';
export { uiDirectory } from './ui-directory.ts';
export { scanPlan } from './undo-plan.ts';
export type { WebSink } from './viewer.ts';
