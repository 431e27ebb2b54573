// Node.js implementations of the I/O interfaces: `openDisk`, `systemClock`, `systemRandom` and
// `pinoLogger`, plus helpers for network addresses and process limits.
//
// A locked disk checks its lock before every modification, so a process that has lost the lock
// stops writing. File system failures are thrown as ERR_DISK_FAILED, but running out of file
// descriptors only delays an operation.

export {
  followOwnAddress,
  formatHostPort,
  getAddressHost,
  getAddressPort,
  identifyMachineAt,
  isLoopback,
  isWildcard,
  listLocalAddresses,
  listMachineNames,
  listReachableAddresses,
  stripHostBrackets,
} from '../addresses/index.ts';
export type { HostPort } from './address.ts';
export { getBoundAddress, listenOn, parseHostPort } from './address.ts';
export { BcryptThread } from './bcrypt-thread.ts';
export { systemClock } from './clock.ts';
export { openDisk } from './disk.ts';
export { systemErrorCode } from './failure.ts';
export { createFreeSpaceReader, readDiskSize } from './free-space.ts';
export { countFullCollections, tuneGarbageCollection } from './garbage-collection.ts';
export { fitHeapToHiddenLimit } from './hidden-limit.ts';
export { readWhileUnlocked } from './lock.ts';
export { LogOutput } from './log-output.ts';
export type { LogFormat, ProcessLogger } from './logger.ts';
export { pinoLogger } from './logger.ts';
export { memoryLimits } from './memory.ts';
export { openFilesMax, setOpenFilesAlarms } from './open-files.ts';
export { type OpenPort, PortBinder } from './port-binder.ts';
export { systemRandom } from './random.ts';
export { createScratchDisk } from './scratch-disk.ts';
export { type HttpRequestHead, sendText, type TextResponse } from './send-text.ts';
export { countUnansweredPackets, toTcpKey } from './tcp-table.ts';
export { createTemporaryDisk } from './temporary-disk.ts';
export { isSocketPath } from './unix-socket.ts';
