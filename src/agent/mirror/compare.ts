// `doozer etcd import --compare`.
import { setTimeout as delay } from 'node:timers/promises';
import { formatCount, limits, type ProgressReporter } from '../../base/index.ts';
import { checkNotAhead, checkOrigin } from './continuity.ts';
import {
  compareKeys,
  compareLeases,
  compareUsers,
  listDifferences,
  readUsers,
} from './differences.ts';
import { isCompacted, MirrorError } from './errors.ts';
import type { Sides } from './sides.ts';
import { readLeases } from './source.ts';
import { requireMirror } from './target.ts';

const pollMs = 100;
const recheckMs = 1000;

/** Returns the result as `text`, and its `figures`. */
export async function compare(sides: Sides) {
  const { host, etcd, target } = sides;
  const record = requireMirror(await target.readState());
  checkOrigin(record, await sides.identifyEtcd(), target.epoch);
  const startRevision = await etcd.readRevision();
  const mirror = await sides.connectToMirror();
  const cause = await waitForRevision(sides, startRevision);
  const describeLag = (revision: number): string[] =>
    revision >= startRevision
      ? []
      : [
          `the mirror is at revision ${revision}, but etcd was already at ${startRevision}: ${cause}`,
        ];
  const { keys, auth } = await host.withProgress(async (show) => ({
    keys: await compareCurrentKeys(sides, show, describeLag),
    auth: await readUsers(etcd, show),
  }));
  let leaseCount = 0;
  const others = await findLasting(sides, async () => {
    const leases = await readLeases(etcd);
    leaseCount = leases.size;
    return [
      ...compareLeases(leases, await readLeases(mirror)),
      ...compareUsers(auth, await target.readAuth()),
    ];
  });
  const { revision, etcdRevision } = keys;
  const missed = describeLag(revision);
  const differences = [...missed, ...keys.differences, ...others];
  const differenceCount = missed.length + keys.differenceCount + others.length;
  const counts = {
    keys: keys.keyCount,
    leases: leaseCount,
    users: auth.users.length,
    roles: auth.roles.length,
  };
  const contents = Object.entries(counts).map(([name, count]) =>
    formatCount(count, name.slice(0, -1)),
  );
  const verdict =
    differenceCount === 0
      ? `the mirror equals etcd at revision ${revision}: ${contents.join(', ')}`
      : `the mirror differs from etcd at revision ${revision}:${listDifferences(differences, differenceCount)}`;
  const lag =
    etcdRevision > revision && missed.length === 0 ? `etcd was at revision ${etcdRevision}\n` : '';
  const figures = { revision, etcdRevision, ...counts, differenceCount, differences };
  return { text: `${verdict}\n${lag}`, figures };
}

/** Waits while a command brings the mirror to `revision`. Returns the reason to give if it has not. */
async function waitForRevision(sides: Sides, revision: number): Promise<string> {
  const mirror = await sides.connectToMirror();
  const deadlineMs = performance.now() + limits.etcdMirrorLagMsMax;
  while ((await mirror.readRevision()) < revision && performance.now() < deadlineMs) {
    const problem = (await sides.target.client.admin.health()).etcdMirror?.problem;
    if (problem !== null) return problem ?? 'the cluster is no longer a mirror';
    await delay(pollMs);
  }
  return `it has not caught up within ${limits.etcdMirrorLagMsMax / 1000} s`;
}

async function compareCurrentKeys(
  sides: Sides,
  show: ProgressReporter,
  describeLag: (revision: number) => string[],
) {
  const mirror = await sides.connectToMirror();
  for (let attempt = 1; ; attempt++) {
    const revision = await mirror.readRevision();
    const etcdRevision = await sides.etcd.readRevision();
    checkNotAhead(revision, etcdRevision);
    try {
      return { revision, etcdRevision, ...(await compareKeys(sides.etcd, mirror, revision, show)) };
    } catch (error) {
      if (!isCompacted(error)) throw error;
      if (attempt < 3) continue;
      const [lag] = describeLag(revision);
      throw new MirrorError(
        lag === undefined
          ? `revision ${revision} is compacted, as the comparison takes longer than the history lasts; keep it for longer, and try again`
          : `revision ${revision} is compacted; ${lag}; make sure that "doozer etcd import --follow" runs, and try again`,
      );
    }
  }
}

/**
 * Leases and users have no revisions, and are copied every few seconds. While a command follows etcd,
 * a difference counts only if it outlasts two such rounds.
 */
async function findLasting({ target }: Sides, find: () => Promise<string[]>): Promise<string[]> {
  const deadlineMs = performance.now() + 3 * limits.etcdMirrorCheckMs;
  let lasting = await find();
  while (lasting.length > 0 && performance.now() < deadlineMs) {
    if ((await target.client.admin.health()).etcdMirror?.problem !== null) break;
    await delay(recheckMs);
    const current = new Set(await find());
    lasting = lasting.filter((difference) => current.has(difference));
  }
  return lasting;
}
