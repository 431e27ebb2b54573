// Translates the service registry into Consul's catalog API and Prometheus's HTTP service discovery
// (docs/reference/catalog.md). Nodes and gateways both use it.
//
// `parseCatalogQuery` parses a request, `Catalog` computes and caches its result, and
// `toBlockingIndex` gives the index for blocking queries. A result and its index depend only on the
// instances, so they are the same on every server and after a restart.
export { toBlockingIndex } from './blocking-index.ts';
export type { CatalogResult, CatalogSource, ServiceFilter } from './catalog.ts';
export { Catalog } from './catalog.ts';
export type { CatalogQuery } from './query.ts';
export { CatalogError, isCatalogPath, parseCatalogQuery } from './query.ts';
