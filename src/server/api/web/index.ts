// The server side of the web view; the page is in `src/web`. `LiveView` streams the tree
// and the charts to pages, and `LegacyEventStream` serves the dashboards of the
// original doozerd. This module only reads, and each page sees only what its secret may read.
// Updates are batched and bounded, so that open pages cannot stall the node.

export { findEtcdFacts } from './etcd-facts.ts';
export { HealthRelay } from './health-relay.ts';
export { compileLegacyGlob, LegacyEventStream } from './legacy-event-stream.ts';
export type { LiveViewDeps, WebStream } from './live-view.ts';
export { LiveView } from './live-view.ts';
export { scanLockDirectories } from './lock-directories.ts';
export type { ListRow, WebMessage, WebRequest } from './messages.ts';
export { checkPageRequest } from './page-requests.ts';
export type { FilePage, FilePreview, PreviewPage, SearchPage } from './route-types.ts';
export { toSessionFacts } from './session-facts.ts';
export { uiDirectory } from './ui-directory.ts';
export type { WebSink } from './viewer.ts';
