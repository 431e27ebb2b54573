// `doozer backup status`: reports the backup as the nodes see it, so the caller needs no access to
// the store.
import type { Health } from '../../../client/index.ts';
import { evaluateBackup } from '../../../core/health/index.ts';
import { type ClusterSurvey, collectHealth } from '../../../operations/status/survey.ts';
import { formatElapsed } from '../../kit/output/table.ts';
import { formatTitledRows, wrapText } from '../../kit/output/wrap-text.ts';
import { surveyMembers } from '../status/survey.ts';
import type { BackupAction } from './action.ts';

export const backupStatus: BackupAction = async (context) => {
  const found = summariseBackup(await surveyMembers(context));
  await context.print(formatBackupStatus(found), found);
  return exitStatuses[found.verdict];
};

/**
 * `unhealthy` means that no new data is being backed up; `degraded` that the backup needs
 * attention.
 */
type BackupVerdict = 'healthy' | 'degraded' | 'unhealthy';

const exitStatuses = { healthy: 0, degraded: 1, unhealthy: 2 } as const satisfies Record<
  BackupVerdict,
  number
>;

export type BackupStatus = {
  readonly cluster: string;
  readonly verdict: BackupVerdict;
  readonly store: string | null;
  /** The commit time and the age of the latest backed-up change, or `null` if unknown. */
  readonly newest: string | null;
  readonly ageMs: number | null;
  /** The age of the oldest change that is not backed up: 0 if there is none, `null` if unknown. */
  readonly behindMs: number | null;
  /** The address of the node that writes the backup, or `null` if no node does. */
  readonly copiedBy: string | null;
  /** The time and duration of the last successful verification restore. */
  readonly proved: string | null;
  readonly restoreMs: number | null;
  readonly keyFingerprint: string | null;
  /**
   * Each problem with its remedy. `at` lists the affected nodes, and is empty if the problem is
   * cluster-wide.
   */
  readonly problems: readonly { readonly at: readonly string[]; readonly what: string }[];
  /** What the set-up cannot survive. It does not change the verdict. */
  readonly warning?: string;
};

type CopierStatus = NonNullable<Health['backup']> & Pick<Health, 'address' | 'clockMs'>;

export function summariseBackup({
  freshestHealth,
  responsesByAddress: rows,
}: ClusterSurvey): BackupStatus {
  // Replicas do not take part in backups.
  const healths = collectHealth(rows).filter(({ replica }) => !replica);
  const copiers = healths.flatMap(({ backup, address, clockMs }): CopierStatus[] =>
    backup === null ? [] : [{ ...backup, address, clockMs }],
  );
  const newestFirst = copiers.toSorted((a, b) => (b.newestMs ?? 0) - (a.newestMs ?? 0));
  const working = newestFirst.find(({ state }) => state === 'copying');
  const known = working ?? newestFirst[0];
  const proofs = copiers.toSorted((a, b) => (b.provedMs ?? 0) - (a.provedMs ?? 0));
  const newestMs = known?.newestMs ?? null;
  const ageMs = newestMs === null ? null : Math.max(0, (known?.clockMs ?? Date.now()) - newestMs);
  // A restarted node counts from its own start, so another may know of older missing changes.
  const longestMs = Math.min(ageMs ?? Infinity, Math.max(...copiers.map((one) => one.behindMs)));
  const isBehind = working !== undefined && evaluateBackup(working) === 'behind';
  const problems = findProblems(healths, copiers);
  const warning = copiers.find((copier) => copier.warning)?.warning;
  const verdict =
    working === undefined ? 'unhealthy' : problems.length > 0 || isBehind ? 'degraded' : 'healthy';
  return {
    cluster: freshestHealth.clusterName,
    verdict,
    store: copiers.find(({ store }) => store !== '')?.store ?? null,
    newest: toIsoTime(newestMs),
    ageMs,
    behindMs: known === undefined ? null : known.behindMs && Math.max(known.behindMs, longestMs),
    copiedBy: working?.address ?? null,
    proved: toIsoTime(proofs[0]?.provedMs ?? null),
    // Only the node that ran the test restore knows how long it took.
    restoreMs: proofs.find(({ restoreMs }) => restoreMs !== null)?.restoreMs ?? null,
    keyFingerprint: known?.keyFingerprint ?? null,
    problems,
    ...(warning && { warning }),
  };
}

const toIsoTime = (ms: number | null): string | null =>
  ms === null ? null : new Date(ms).toISOString();

/** The first protocol version with backups. */
const backupProtocolMin = 6;

/** Problems of the store that need not stop the uploads. */
const storeAlarms = ['backup-conflict', 'backup-keep-differs', 'backup-store-low'];

function findProblems(
  healths: readonly Health[],
  copiers: readonly CopierStatus[],
): BackupStatus['problems'] {
  const stores = new Set(copiers.flatMap(({ store }) => (store === '' ? [] : [store])));
  const idle = healths
    .filter(({ backup, protocol }) => backup === null && protocol >= backupProtocolMin)
    .map(({ address }) => address);
  const isWaiting = healths.every(({ life }) => life === 'joining');
  // Several nodes may report the same problem.
  const addressesByProblem = new Map<string, string[]>();
  for (const { address, alarms, backup } of healths) {
    const { trouble = null, proofTrouble = null } = backup ?? {};
    const warnings = alarms
      .filter(({ name, next }) => storeAlarms.includes(name) && !trouble?.includes(next))
      .map(({ cause, next }) => `${cause}; ${next}`);
    for (const what of [trouble, proofTrouble, ...warnings]) {
      if (what !== null)
        addressesByProblem.set(what, [...(addressesByProblem.get(what) ?? []), address]);
    }
  }
  const hasNoCopier = !copiers.some(({ state }) => state === 'copying');
  const found: BackupStatus['problems'][number][] = [];
  const add = (what: string, at: readonly string[] = []) => found.push({ at, what });
  for (const [what, at] of addressesByProblem) add(what, at);
  if (healths.length === 0) add('no member responds; for the next step, run `doozer status`');
  else if (isWaiting) add('no cluster yet: the log of each node shows what it is waiting for');
  else if (copiers.length === 0 && idle.length === 0) {
    add('these nodes run a release without backups; upgrade them');
  } else if (copiers.length === 0) {
    add(
      'no backup is configured; initialise a store with `doozer backup init STORE` and start every node with --backup STORE',
    );
  } else if (idle.length > 0) {
    add(
      'started without --backup, so it cannot restore if all data directories are lost; start it with the same --backup as the others',
      idle,
    );
  } else if (hasNoCopier && addressesByProblem.size === 0)
    add('no node is writing the backup yet; check again in ten seconds');
  if (
    !hasNoCopier &&
    addressesByProblem.size === 0 &&
    copiers.every(({ newestMs }) => newestMs === null)
  )
    add('the first full copy is not stored yet; check again later');
  if (stores.size > 1)
    add(`the nodes use different stores (${[...stores].join(', ')}); give them all the same one`);
  return found;
}

function formatBackupStatus(status: BackupStatus): string {
  const head = `the backup of cluster ${status.cluster} is ${status.verdict}`;
  const rows: [string, string][] = [];
  if (status.store !== null) {
    rows.push(
      ['newest copy', formatLatestCopy(status)],
      [
        'copied',
        `${status.copiedBy === null ? 'by no node' : `by ${status.copiedBy}`}, to ${status.store}`,
      ],
      ['proved', formatVerification(status)],
      ['key', formatKey(status)],
    );
  }
  for (const { at, what } of status.problems) {
    rows.push(['wrong', at.length === 0 ? what : `at ${at.join(', ')}: ${what}`]);
  }
  if (status.warning !== undefined) rows.push(['warning', status.warning]);
  else if (status.problems.length === 0) rows.push(['next', 'nothing']);
  return `${wrapText(head, 0)}\n\n${formatTitledRows(rows)}`;
}

function formatLatestCopy({ newest, ageMs, behindMs }: BackupStatus): string {
  if (newest === null) return 'none is known';
  const age = `${formatElapsed(ageMs)} old (${newest})`;
  if (behindMs === 0) return `${age}; up to date`;
  return `${age}; changes of the last ${formatElapsed(behindMs)} may be missing`;
}

function formatVerification({ proved, restoreMs }: BackupStatus): string {
  if (proved === null) return 'not yet: no test restore has run';
  const took = restoreMs === null ? '' : `, within ${Math.ceil(restoreMs / 1000)} s`;
  return `by a test restore ${formatElapsed(Date.now() - Date.parse(proved))} ago${took}`;
}

const formatKey = ({ keyFingerprint }: BackupStatus): string =>
  keyFingerprint === null
    ? 'none: anyone who can read the store can read all data'
    : `${keyFingerprint}: keep a copy of the key elsewhere, since nothing can be restored without it`;
