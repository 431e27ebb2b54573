// Adds etcd clients to the plan of a run.
import { createPrng } from '../../src/base/index.ts';
import { drawTasks, type WorkloadKind, type WorkloadPlan } from '../workloads/tasks.ts';

export type EtcdPlan = { readonly historyBytesMax: number };

type BasePlan = {
  readonly seed: number;
  readonly shape: { readonly lengthMs: number; readonly smallLogs: boolean };
  readonly workloads: readonly WorkloadPlan[];
};

/** The native clients that stay in the plan. More would only make the run slower. */
const nativeWorkloadsMax = 2;

/** Keeps all faults. Uses a separate PRNG. */
export function withEtcd<Plan extends BasePlan>(plan: Plan): Plan & { readonly etcd: EtcdPlan } {
  const { seed, shape } = plan;
  const { below } = createPrng(seed ^ 0xe7cd);
  const workloads = plan.workloads.slice(0, 1 + below(nativeWorkloadsMax));
  const add = (kind: WorkloadKind, count: number, meanPauseMs: number): void => {
    const tasks = Math.min(60, Math.ceil(shape.lengthMs / (meanPauseMs + 20)));
    for (let i = 0; i < count; i++) {
      const own = below(2 ** 30);
      const workload: WorkloadPlan = {
        ...{ name: `e${workloads.length}`, kind, seed: own, waitMaxMs: 0, sessionLengthMs: null },
        tasks: kind === 'etcdWatcher' ? [] : drawTasks(createPrng(own), tasks, meanPauseMs, 0),
        killedAfterMs: null,
      };
      workloads.push(workload);
    }
  };
  add('etcdKv', 2 + below(3), [5, 30, 100][below(3)] ?? 30);
  add('etcdLeases', below(3), [50, 300][below(2)] ?? 50);
  add('etcdWatcher', 1 + below(2), 0);
  return {
    ...plan,
    // Small logs make nodes install snapshots, which must carry the history.
    shape: { ...shape, smallLogs: shape.smallLogs || below(2) === 0 },
    workloads,
    // About 8 changes, about 40, or more than a run makes.
    etcd: { historyBytesMax: [6000, 30_000, 2 ** 28][below(3)] ?? 0 },
  };
}
