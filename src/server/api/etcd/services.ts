import { authService } from './auth.ts';
import { clusterService } from './cluster.ts';
import { electionService, lockService } from './concurrency/services.ts';
import type { Service } from './handler.ts';
import { kvService } from './kv/service.ts';
import { leaseService } from './lease/service.ts';
import { snapshotService } from './snapshot.ts';
import { watchService } from './watch/service.ts';

export const services: readonly Service[] = [
  kvService,
  watchService,
  leaseService,
  lockService,
  electionService,
  clusterService,
  authService,
  snapshotService,
];
