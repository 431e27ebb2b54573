// Serves the results of `core/catalog` over HTTP, for nodes and for the gateway's admin port.
//
// Start at `CatalogServer`. It holds blocking queries until their result changes, and does all work
// in time slices, so that large services and many clients do not hold the event loop.
export type { CatalogCall } from './catalog-server.ts';
export { CatalogServer } from './catalog-server.ts';
export { WorkQueue } from './work-queue.ts';
