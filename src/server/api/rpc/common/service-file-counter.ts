import { endOfSubtree, joinPath, type Path } from '../../../../core/paths/index.ts';
import { servicesDirectory } from '../../../../core/services/index.ts';
import { listNames, type TreeState } from '../../../../core/tree/index.ts';

const servicesPerStepMax = 500;

/** Counts the files in the directories of /service. Each call examines a bounded number of services. */
export class ServiceFileCounter {
  #resumeAfterPath: Path | null = null;
  #fileCountInCurrentPass = 0;
  #fileCountOfLastPass = 0;

  /** Continues the current pass, and returns the result of the last complete one. */
  continueCounting(state: TreeState): number {
    let examined = 0;
    for (const step of listNames(state, servicesDirectory).stepsAfter(this.#resumeAfterPath)) {
      if (step === null || step.item === null) continue;
      const service = joinPath(servicesDirectory, step.item);
      this.#fileCountInCurrentPass += state.directories.get(service) ?? 0;
      this.#resumeAfterPath = endOfSubtree(service);
      if (++examined === servicesPerStepMax) return this.#fileCountOfLastPass;
    }
    this.#fileCountOfLastPass = this.#fileCountInCurrentPass;
    this.#fileCountInCurrentPass = 0;
    this.#resumeAfterPath = null;
    return this.#fileCountOfLastPass;
  }
}
