import type { ClientComponents } from './components.ts';
import type { JobClient, JobDeps } from './jobs/index.ts';
import type { QueueClient } from './locks/index.ts';

/** Returns what the jobs of a namespace need. The methods of `namespace` must be bound. */
export function createJobDeps(
  components: ClientComponents,
  namespace: Omit<JobClient, keyof QueueClient>,
  lockClient: QueueClient,
): JobDeps {
  const { calendar, diagnostics, holders, processLeases, processName } = components;
  const { campaign, delete: remove, deleteTree, list, lock, revision, set, stat } = namespace;
  return {
    ...components.requests.deps,
    calendar,
    client: {
      ...lockClient,
      campaign,
      delete: remove,
      deleteTree,
      list,
      lock,
      revision,
      set,
      stat,
    },
    diagnostics,
    drainSignal: components.drainController.signal,
    holders,
    processLeases,
    processName,
  };
}
