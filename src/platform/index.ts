export type { HostPort } from './address.ts';
export { addressOf, listenOn, parseHostPort } from './address.ts';
export { systemClock } from './clock.ts';
export { openDisk } from './disk.ts';
export { codeOf } from './failure.ts';
export { freeSpaceAt } from './free-space.ts';
export {
  bareHost,
  formatHostPort,
  hostOf,
  isLoopback,
  isWildcard,
  portOf,
} from './host-port.ts';
export { LogOutput } from './log-output.ts';
export type { LogForm, ProcessLogger } from './logger.ts';
export { pinoLogger } from './logger.ts';
export { memoryLimits } from './memory.ts';
export { openFilesMax, setOpenFilesAlarms } from './open-files.ts';
export { addressesForOthers, ownHosts } from './own-hosts.ts';
export { plain } from './plain.ts';
export { systemRandom } from './random.ts';
