// The data model of the service registry: instances and weights under /service, and gateway routes
// under /route.
//
// `ServiceTable` computes each service's endpoints from those files, and `parseInstance` and
// `parseRoutes` validate single files. The module does no I/O, so clients, gateways and the web
// view all apply the same rules. Any client may write these files, so an invalid file is ignored
// with a reason and never throws.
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
