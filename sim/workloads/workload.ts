import type { Prng } from '../../src/base/index.ts';
import type { SimCluster } from '../cluster.ts';
import type { SimProcess } from '../process.ts';
import type { Requester } from './requester.ts';

/** The context of one client in a run. */
export type Workload = {
  readonly cluster: SimCluster;
  readonly process: SimProcess;
  readonly requester: Requester;
  readonly prng: Prng;
};
