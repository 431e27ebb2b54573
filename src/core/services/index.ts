export type { Instance, InstanceState } from './instance.ts';
export {
  instanceAddress,
  instanceText,
  parseInstance,
  parseWeight,
  usualWeight,
  weightMax,
} from './instance.ts';
export { ipBytes, ipText } from './ip.ts';
export type { ListedState } from './listed.ts';
export { listedJson, listedState, readListed } from './listed.ts';
export type { ServicePlace } from './names.ts';
export {
  coversWeights,
  instanceFile,
  isWeightPath,
  nameLike,
  placeOf,
  serviceFolder,
  servicesFolder,
  weightFile,
  whyNoName,
} from './names.ts';
export type { HostRoutes, Route } from './routes.ts';
export {
  anyHost,
  parseRouteFile,
  parseRoutes,
  routeFile,
  routeHost,
  routeIn,
  routePath,
  routePrefix,
  routesFolder,
  routesText,
  serviceOfHost,
} from './routes.ts';
export type { Endpoint, ListedInstance, ServiceFile } from './table.ts';
export { ServiceTable } from './table.ts';
