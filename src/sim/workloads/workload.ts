import type { Prng } from '../../base/index.ts';
import type { Cluster } from '../cluster.ts';
import type { Process } from '../process.ts';
import type { Requester } from './requester.ts';

/** The context of one client in a run. */
export type Workload = {
  readonly cluster: Cluster;
  readonly process: Process;
  readonly requester: Requester;
  readonly chance: Prng;
};
