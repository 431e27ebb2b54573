// Interfaces to the outside world: disk, network, clock, randomness, logging and object storage.
// This module contains only types. Other modules receive these as dependencies, so the same code
// runs on the real system and in the deterministic simulator. The doc comments are the contract
// that every implementation must meet.
export type { Clock, Timer } from './clock.ts';
export type { ClockStore } from './clock-store.ts';
export type { Dial, Socket } from './connection.ts';
export type { Disk, DiskFile, DiskLock, FileRange, OpenMode, ReadableFile } from './disk.ts';
export type { DiskMaintenance, DiskSpace, LeftoverFacts } from './disk-maintenance.ts';
export type { HistoryStore } from './history-store.ts';
export type { DirectorySizes, Host } from './host.ts';
export type {
  LogReadResult,
  LogReadStart,
  LogStore,
  RecoveredState,
  SnapshotSink,
  SnapshotSource,
  SnapshotStore,
} from './log-store.ts';
export type { LogFields, Logger } from './logger.ts';
export type { ObjectStore, StoredObject } from './object-store.ts';
export type { PasswordHasher } from './password-hasher.ts';
export type { PeerEvents, PeerLinks } from './peer-links.ts';
export type { Random } from './random.ts';
export type { BootHistoryStore } from './starts.ts';
export type { TlsFiles, TlsTexts } from './tls.ts';
