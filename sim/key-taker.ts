// Short-lived clients that request unique keys in every format. A cluster restored from backup must
// never issue one of these keys again.
import { ClusterError, type KeyForm, keyForms } from '../src/base/index.ts';
import { path } from '../src/core/paths/index.ts';
import type { TreeState } from '../src/core/tree/index.ts';
import type { SimCluster } from './cluster.ts';
import type { SimNet } from './net/net.ts';
import { SimProcess } from './process.ts';
import { until } from './until.ts';
import { createSessionlessClient } from './visitor.ts';
import { Violation } from './witness.ts';

const everyMs = 60;
const issueTimeoutMs = 60_000;

/**
 * Takes keys in the background until the cluster's clients are ended. Calls `given` for each set of
 * keys.
 */
export function takeKeys(
  cluster: SimCluster,
  net: SimNet,
  forms: readonly KeyForm[],
  given: (form: KeyForm) => void = () => {},
): void {
  const process = new SimProcess(cluster.world);
  cluster.clientProcesses.add(process);
  takeKeysForever(cluster, net, process, forms, given).catch(cluster.onViolation);
}

/**
 * Checks that a restored cluster issues keys.
 *
 * @param first  the restored state.
 * @param isNewCluster  true if it was restored as a new cluster, which knows nothing of the old one.
 */
export async function checkIssuesKeys(
  cluster: SimCluster,
  net: SimNet,
  first: TreeState,
  isNewCluster: boolean,
): Promise<void> {
  // Skip the key formats whose counters restart: those whose key space is too recent to be in the
  // backup, and all counters of a new cluster.
  const isKnown = (form: KeyForm): boolean =>
    form === 'uuid' ||
    (!isNewCluster && (form === 'number' || first.files.has(path('/ctl/keys/short'))));
  const pending = new Set(keyForms.filter(isKnown));
  takeKeys(cluster, net, [...pending], (form) => pending.delete(form));
  await until(cluster.world, () => pending.size === 0, 'keys are issued', issueTimeoutMs);
}

async function takeKeysForever(
  cluster: SimCluster,
  net: SimNet,
  process: SimProcess,
  forms: readonly KeyForm[],
  given: (form: KeyForm) => void,
): Promise<void> {
  const { issuedKeys } = cluster.history;
  for (let n = 0; ; n++) {
    // Use a new client each time, because a long-lived one would prefetch keys and rarely contact
    // the cluster.
    const { client } = createSessionlessClient(cluster, net, process);
    try {
      for (const form of forms) {
        issuedKeys.record(
          form,
          await client.keys(form, { form }).take(1 + (n % 5)),
          'a key client',
        );
        given(form);
      }
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      if (error.code === 'ERR_BAD_ARGUMENT') throw new Violation('keys', error.message);
    }
    await client.close();
    await process.sleep(everyMs);
  }
}
