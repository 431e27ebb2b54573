// Finds a cluster: parses addresses and `doozer:` URIs (`parseAddress`, `parseUri`), and looks
// cluster names up in a boot cluster (`locate`). Error messages never include a URI's secret.
export {
  defaultPort,
  defaultWebPort,
  isClusterName,
  isHostName,
  isOrigin,
  parseAddress,
  parseListenAddress,
  parseSharedAddress,
} from './address.ts';
export { locate, NotAnnouncedError } from './locate.ts';
export type { BootClient, NameEntry, Names } from './names.ts';
export { readNames } from './names.ts';
export type { ClusterUri, InvalidUri } from './uri.ts';
export { cleanUri, parseUri, uriAt } from './uri.ts';
