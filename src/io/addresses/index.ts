// Parses and formats HOST:PORT, and finds the addresses of this machine. It is separate from
// `io/system` so that the client library can use it without loading a logger.
export {
  formatHostPort,
  getAddressHost,
  getAddressPort,
  isLoopback,
  isWildcard,
  stripHostBrackets,
} from './host-port.ts';
export { listLocalAddresses, listMachineNames, listReachableAddresses } from './local-addresses.ts';
export { followOwnAddress, identifyMachineAt } from './own-address.ts';
