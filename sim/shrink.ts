// Minimises a failing plan by removing steps and tasks while it still fails in the same way.
import type { Plan, PlanSubset } from './plan.ts';

/** Returns the subset that contains every step and task of a plan. */
export const toFullSubset = (plan: Plan): PlanSubset => ({
  steps: new Set(plan.steps.keys()),
  tasks: new Set(plan.workloads.flatMap(({ name, tasks }) => tasks.map((_, i) => `${name}.${i}`))),
});

type PlanItem =
  { readonly kind: 'step'; readonly at: number } | { readonly kind: 'task'; readonly at: string };

const toItems = ({ steps, tasks }: PlanSubset): PlanItem[] => [
  ...[...steps].map((at) => ({ kind: 'step' as const, at })),
  ...[...tasks].map((at) => ({ kind: 'task' as const, at })),
];

const toSubset = (items: readonly PlanItem[]): PlanSubset => ({
  steps: new Set(items.flatMap((item) => (item.kind === 'step' ? [item.at] : []))),
  tasks: new Set(items.flatMap((item) => (item.kind === 'task' ? [item.at] : []))),
});

/**
 * Removes ever smaller chunks while `fails` still reproduces the failure, for at most `triesMax`
 * runs. This is delta debugging (Zeller and Hildebrandt, "Simplifying and Isolating
 * Failure-Inducing Input", 2002).
 */
export async function shrink(
  plan: Plan,
  fails: (left: PlanSubset) => Promise<boolean>,
  triesMax: number,
): Promise<PlanSubset> {
  let items = toItems(toFullSubset(plan));
  let tries = 0;
  let chunkCount = 2;
  while (items.length > 1 && tries < triesMax) {
    const size = Math.ceil(items.length / chunkCount);
    let smaller: PlanItem[] | null = null;
    for (let from = 0; from < items.length && tries < triesMax; from += size) {
      const without = [...items.slice(0, from), ...items.slice(from + size)];
      tries++;
      if (!(await fails(toSubset(without)))) continue;
      smaller = without;
      break;
    }
    if (smaller !== null) {
      items = smaller;
      chunkCount = Math.max(2, chunkCount - 1);
    } else if (size === 1) {
      break;
    } else {
      chunkCount = Math.min(items.length, chunkCount * 2);
    }
  }
  return toSubset(items);
}
