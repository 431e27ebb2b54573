import type { RunConfig } from '../../agent/run-state/index.ts';
import type { Prng } from '../../base/index.ts';
import type { World } from '../world.ts';
import type { RunCheckers } from './checkers.ts';
import type { ClusterModel } from './cluster-model.ts';
import type { StoreModel } from './store-model.ts';

/** Processes poll, and programs take an order, at this interval. */
export const tickMs = 500;

/** Everything that the machines of a run share. */
export type Site = {
  readonly world: World;
  readonly prng: Prng;
  readonly config: RunConfig;
  readonly leaseMs: number;
  /** The longest transfer of a save or a load. */
  readonly transferMsMax: number;
  readonly cluster: ClusterModel;
  readonly store: StoreModel;
  readonly checkers: RunCheckers;
  readonly fail: (error: unknown) => void;
};
