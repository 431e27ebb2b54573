// Finds a cluster: parses addresses and `doozer:` URIs (`parseAddress`, `parseUri`), and looks
// cluster names up in a boot cluster (`locateCluster`). Error messages never include a URI's
// secret.
export {
  defaultPort,
  defaultWebPort,
  isClusterName,
  isHostName,
  isOrigin,
  parseAddress,
  parseAdvertisedAddress,
  parseListenAddress,
} from './address.ts';
export type { BootClient, BootRecord, BootRecords } from './boot-records.ts';
export { readBootRecords } from './boot-records.ts';
export { locateCluster, NotAnnouncedError } from './locate.ts';
export type { ClusterUri, InvalidUri } from './uri.ts';
export { cleanUri, formatUri, parseUri, uriWithAddress } from './uri.ts';
export type { Variables } from './variables.ts';
export {
  completeTlsFiles,
  defaultAddress,
  emptyUriReason,
  ignoredSecretRemark,
  noSecretAdvicePrefix,
  readEnvVariable,
  tlsVariables,
} from './variables.ts';
