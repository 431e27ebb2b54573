// Registers the instances of services, and follows them. Start at `ActiveRegistration` and `followService`.
export {
  followInstanceAddress,
  type OwnAddresses,
  unknownOwnAddresses,
} from './instance-address.ts';
export {
  ActiveRegistration,
  type InstanceOptions,
  type Registration,
  validateInstance,
} from './registration.ts';
export { streamWithReloads } from './reloading-stream.ts';
export {
  applyServiceChange,
  followService,
  pickByWeight,
  type Service,
  type ServiceOptions,
  toServiceFile,
} from './service.ts';
