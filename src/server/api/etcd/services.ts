import { authService } from './auth.ts';
import { clusterService } from './cluster.ts';
import type { Service } from './handler.ts';
import { kvService } from './kv/service.ts';
import { snapshotService } from './snapshot.ts';

export const services: readonly Service[] = [
  kvService,
  clusterService,
  authService,
  snapshotService,
];
