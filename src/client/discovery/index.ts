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
