import { createPrng, type Prng } from '../src/base/index.ts';
import { drawWeighted } from './weights.ts';

const kinds = {
  kill: 4,
  cutPower: 3,
  terminate: 1,
  pause: 2,
  freeze: 1,
  cutOff: 3,
  resetClients: 2,
  loseDataDirectory: 1,
  oldCopy: 2,
} as const;

export type ReplicaStep = {
  readonly kind: keyof typeof kinds;
  readonly atMs: number;
  readonly machineChoice: number;
  readonly forMs: number;
};

export type ReplicaPlan = {
  readonly count: number;
  readonly steps: readonly ReplicaStep[];
};

const replicasMax = 3;
export const replicaLetters = 'XYZ';
export const replicaAddresses = [...replicaLetters].map((letter) => `${letter.toLowerCase()}:1`);

/**
 * Draws the replicas and their faults from a separate PRNG, so the rest of the plan is unaffected.
 */
export function drawReplicaPlan(seed: number, lengthMs: number): ReplicaPlan {
  const prng = createPrng(seed ^ 0x4ef11ca);
  const { below } = prng;
  const count = 1 + below(replicasMax);
  const meanMs = [150, 500, 1500][below(3)] ?? 500;
  const steps: ReplicaStep[] = [];
  for (let atMs = below(meanMs); atMs < lengthMs; atMs += 1 + below(2 * meanMs)) {
    steps.push({
      kind: drawWeighted([kinds], prng),
      atMs,
      machineChoice: below(2 ** 20),
      forMs: drawDuration(below),
    });
  }
  return { count, steps };
}

const drawDuration = (below: Prng['below']): number => below([60, 800, 4000][below(3)] ?? 60);
