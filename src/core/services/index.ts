// The data model of the service registry: instances and weights under /service, and gateway routes
// under /route.
//
// `ServiceTable` computes each service's endpoints from those files, and `parseInstance` and
// `parseRoutes` validate single files. The module does no I/O, so clients, gateways and the web
// view all apply the same rules. Any client may write these files, so an invalid file is ignored
// with a reason and never throws.

export { drainMarkerPorts } from './drain-marker.ts';
export type { Instance, InstanceState } from './instance.ts';
export {
  defaultWeight,
  formatInstance,
  formerMachine,
  measureLargestFile,
  normaliseInstanceAddress,
  parseInstance,
  parseWeight,
  weightMax,
} from './instance.ts';
export { formatIp, parseIp } from './ip.ts';
export type { ListedState } from './listed.ts';
export {
  excludesAddress,
  explainInstance,
  explainUnserved,
  listedFromJson,
  listedState,
  listedToJson,
} from './listed.ts';
export type { ServicePath } from './names.ts';
export {
  checkServiceName,
  coversWeights,
  instanceFile,
  isWeightPath,
  mayContainWeights,
  parseServicePath,
  serviceDirectory,
  servicesDirectory,
  singletonId,
  toServiceName,
  weightFile,
} from './names.ts';
export { TableReloads } from './reloads.ts';
export type { HostRoutes, Route } from './routes.ts';
export {
  anyHost,
  createRoute,
  enabledRouteOptions,
  formatRouteHost,
  formatRoutes,
  inferServiceFromHost,
  matchRoute,
  normaliseRouteHost,
  normaliseRoutePath,
  normaliseRoutePrefix,
  parseRouteFile,
  parseRoutes,
  routeFile,
  routeOptions,
  routesDirectory,
  wildcardLabel,
} from './routes.ts';
export type { Endpoint, ListedInstance, ServiceFile } from './table.ts';
export { ServiceTable } from './table.ts';
