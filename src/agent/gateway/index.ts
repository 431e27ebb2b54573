// The gateway: an HTTP reverse proxy and a DNS server for registered services. Start at
// `startGateway`. Both serve from a local table that follows the cluster and is cached on disk, so
// requests never wait for the cluster once a table is loaded, and an outage leaves the last known
// table in use. An exception fails only the request or stored file that caused it.
export type { ServiceDirectory } from './service-directory.ts';
export type { Gateway, GatewayOptions } from './start.ts';
export { startGateway } from './start.ts';
