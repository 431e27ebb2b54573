import { endOfSubtree, joinPath, type Path } from '../../../../core/paths/index.ts';
import { servicesDirectory } from '../../../../core/services/index.ts';
import { listNames, type TreeState } from '../../../../core/tree/index.ts';

const servicesPerStepMax = 500;

/** Counts the files in the directories of /service. Each call examines a bounded number of services. */
export class ServiceFileCounter {
  #after: Path | null = null;
  #sum = 0;
  #total = 0;

  /** Continues the current pass, and returns the result of the last complete one. */
  step(state: TreeState): number {
    let examined = 0;
    for (const step of listNames(state, servicesDirectory).steps(this.#after)) {
      if (step === null || step.item === null) continue;
      const service = joinPath(servicesDirectory, step.item);
      this.#sum += state.directories.get(service) ?? 0;
      this.#after = endOfSubtree(service);
      if (++examined === servicesPerStepMax) return this.#total;
    }
    this.#total = this.#sum;
    this.#sum = 0;
    this.#after = null;
    return this.#total;
  }
}
