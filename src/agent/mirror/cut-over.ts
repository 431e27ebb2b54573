// `doozer etcd import --cut-over` and `--abort`. At most one side accepts writes at any time:
//
// - The mirror opens only under a claim whose fence was verified in etcd.
// - A fence is lifted only if its claim can no longer open the mirror: a later claim has replaced it,
//   or its own command has not asked to open.
import { errorMessage, formatCount, must } from '../../base/index.ts';
import { checkNotExposed } from './access.ts';
import { checkOrigin, Diverged } from './continuity.ts';
import {
  compareKeys,
  compareLeases,
  compareUsers,
  listDifferences,
  readUsers,
} from './differences.ts';
import { ClaimLost, CutOverError, explain, GrpcError, MirrorError, retry } from './errors.ts';
import { type Alarms, checkNoAlarms, describeAlarms, Fence } from './fence.ts';
import { Follower } from './follower.ts';
import { describePlan } from './plan.ts';
import type { Sides } from './sides.ts';
import { orStopped } from './signals.ts';
import { isGrpcProxy, readAuthVersion, readLeases } from './source.ts';
import { requireMirror } from './target.ts';

/** Long enough for an election on either side. */
const retryMs = 10_000;

/** `pauseMs` is `null` if an earlier command has completed the cut-over. */
export async function cutOver(
  sides: Sides,
  signal: AbortSignal,
): Promise<{ revision: number; pauseMs: number | null }> {
  const { etcd, target } = sides;
  const clusterId = await orStopped(signal, sides.identifyEtcd());
  const state = await target.readState();
  const fence = new Fence(sides);
  const { others, own } = await fence.list();

  if (state.kind === 'open' && own.length > 0) {
    if (await fence.rejectsWrites())
      return { revision: await orStopped(signal, verifyEarlierCutOver(sides)), pauseMs: null };
    throw new MirrorError('doozer is already open, but etcd accepts writes too; stop etcd now');
  }
  checkOrigin(requireMirror(state), clusterId, target.epoch);
  checkNoAlarms(others);
  // The proxy may send each call to another member, which can lag behind the one before.
  if (await isGrpcProxy(etcd))
    throw new MirrorError(
      `${sides.endpoints} is a gRPC proxy, through which etcd's last writes cannot be verified; give the client URLs of etcd's members`,
    );
  if (own.length > 0)
    sides.notify('etcd has rejected writes since an earlier cut-over was interrupted');
  return new CutOver(sides, signal).run();
}

/** Returns etcd's revision. @throws MirrorError if etcd has accepted a write since, through a broken fence. */
async function verifyEarlierCutOver(sides: Sides): Promise<number> {
  const { host, etcd } = sides;
  const revision = await etcd.readRevision();
  try {
    const mirror = await sides.connectToMirror();
    const comparison =
      (await mirror.readRevision()) < revision
        ? null
        : await host.withProgress((show) => compareKeys(etcd, mirror, revision, show));
    if (comparison?.differenceCount === 0) return revision;
    const details =
      comparison && listDifferences(comparison.differences, comparison.differenceCount);
    throw new MirrorError(
      `doozer is already open, but etcd has accepted writes since, up to revision ${revision}; stop etcd, and repeat in doozer those that matter${details ?? ''}`,
    );
  } catch (error) {
    if (!(error instanceof GrpcError)) throw error;
    sides.notify(
      `warning: cannot verify that doozer has etcd's writes up to revision ${revision}: ${explain(error)}`,
    );
    return revision;
  }
}

class CutOver {
  readonly #sides: Sides;
  readonly #signal: AbortSignal;
  readonly #follower: Follower;
  readonly #fence: Fence;
  #divergence: Diverged | null = null;

  constructor(sides: Sides, signal: AbortSignal) {
    this.#sides = sides;
    this.#signal = signal;
    this.#follower = new Follower(sides, 'cut-over');
    this.#fence = new Fence(sides);
  }

  async run(): Promise<{ revision: number; pauseMs: number }> {
    await this.#follower.claim();
    try {
      const fencedAtMs = await this.#prepareAndFence().catch((error: unknown) =>
        this.#rollBack(error),
      );
      await this.#open();
      const pauseMs = Math.round(performance.now() - fencedAtMs);
      return { revision: this.#follower.revision, pauseMs };
    } finally {
      await this.#follower.release(this.#divergence);
    }
  }

  get #claim(): number {
    return this.#sides.target.commands.importId;
  }

  /** Returns the time at which writes stopped. */
  async #prepareAndFence(): Promise<number> {
    const [sides, follower] = [this.#sides, this.#follower];
    await orStopped(this.#signal, this.#prepare());
    const fencedAtMs = performance.now();
    follower.isEtcdFenced = true;
    await this.#step('stopping writes to etcd', async () => {
      await this.#fence.raise(this.#claim);
      await this.#fence.verify(this.#claim);
    });
    await this.#step('copying the last revisions', () => follower.catchUp());
    const leases = await this.#step('copying the leases', () => follower.leases.copyAll());
    await this.#step('verifying', () => this.#verify(leases));
    this.#signal.throwIfAborted();
    sides.notify('opening doozer for writes');
    return fencedAtMs;
  }

  #step<T>(name: string, attempt: () => Promise<T>): Promise<T> {
    this.#sides.notify(name);
    return retry(retryMs, attempt, this.#signal);
  }

  /** Does all the slow work while etcd still accepts writes. */
  async #prepare(): Promise<void> {
    const [{ host, etcd, target }, follower] = [this.#sides, this.#follower];
    await this.#step('comparing the mirror with etcd', async () => {
      await follower.resume();
      if (follower.comparison !== null) return;
      // A snapshot was loaded, whose revision etcd may have compacted by now.
      await follower.catchUp();
      await follower.verify();
    });
    await retry(retryMs, () => follower.copyEverything());
    await checkNotExposed(this.#sides);
    const { authVersion } = follower.record;
    const auth = await host.withProgress((show) => readUsers(etcd, show));
    checkEqual(compareUsers(auth, await target.readAuth()));
    const leases = await retry(retryMs, () => follower.leases.copyAll());
    const comparison = must(follower.comparison, 'the keys must have been compared');
    const counts = { leases: leases.size, users: auth.users.length };
    const plan = await describePlan(this.#sides, comparison, counts);
    const answered = new AbortController();
    const following = follower.follow(AbortSignal.any([answered.signal, this.#signal]));
    // A failure is reported after the answer, because a question cannot be withdrawn.
    following.catch(() => {});
    try {
      await host.confirm(plan, 'Cut over now?');
    } finally {
      answered.abort();
      await following;
    }
    if (follower.comparison === null || follower.record.authVersion !== authVersion)
      throw new MirrorError(
        'the mirror was reloaded, or its users changed, after they were compared; repeat the command',
      );
    await retry(retryMs, () => follower.catchUp());
  }

  /** The keys were compared at an earlier revision, and the mirror has checked each later one. */
  async #verify(leases: ReadonlyMap<bigint, number>): Promise<void> {
    const { etcd } = this.#sides;
    const mirror = await this.#sides.connectToMirror();
    const allKeys = { key: '\0', rangeEnd: '\0', countOnly: true };
    const [copy, copiedLeases] = await Promise.all([
      mirror.call('range', allKeys),
      readLeases(mirror),
    ]);
    await this.#fence.verify(this.#claim);
    const [original, authVersion] = await Promise.all([
      etcd.call('range', allKeys),
      readAuthVersion(etcd),
    ]);
    const [theirs, ours] = [original, copy].map(
      ({ count, header }) => `${formatCount(count, 'key')} at revision ${header?.revision}`,
    );
    checkEqual([
      ...(theirs === ours ? [] : [`etcd has ${theirs}, but the mirror has ${ours}`]),
      ...compareLeases(leases, copiedLeases),
      // The alarm does not stop such changes, so they are not trusted.
      ...(authVersion === this.#follower.record.authVersion
        ? []
        : ['users or roles have just changed in etcd']),
    ]);
  }

  async #open(): Promise<void> {
    const { target } = this.#sides;
    try {
      await target.apply({ kind: 'mirrorOpen', revision: this.#follower.revision });
    } catch (error) {
      // The retry of a successful attempt is rejected too.
      const state = error instanceof ClaimLost ? await target.readState().catch(() => null) : null;
      if (state?.kind === 'open') return;
      if (state !== null) return await this.#rollBack(error);
      throw new CutOverError(
        `cannot tell whether the cut-over is complete: ${errorMessage(error)}`,
        {
          effect: 'unknown',
          explanation:
            'etcd rejects writes. Once doozer responds, repeat the command, or run it with --abort.',
        },
      );
    }
  }

  async #rollBack(cause: unknown): Promise<never> {
    this.#divergence = cause instanceof Diverged ? cause : null;
    const line = `cannot cut over: ${explain(cause)}`;
    const isInterrupted = this.#signal.aborted;
    let left: Alarms;
    try {
      left = await retry(retryMs, () => this.#fence.lift(this.#claim));
    } catch (error) {
      throw new CutOverError(line, {
        isInterrupted,
        effect: 'unknown',
        explanation: `etcd may still reject writes (${errorMessage(error)}). Run the command with --abort.`,
      });
    }
    const isWritable = left.own.length + left.others.length === 0;
    throw new CutOverError(line, {
      isInterrupted,
      explanation: isWritable
        ? 'etcd accepts writes, and this command has not opened the mirror.'
        : 'This command has not opened the mirror. etcd has an alarm from elsewhere; see "etcdctl alarm list".',
    });
  }
}

function checkEqual(differences: readonly string[]): void {
  if (differences.length > 0)
    throw new MirrorError(`the mirror differs from etcd${listDifferences(differences)}`);
}

export async function abortCutOver(sides: Sides): Promise<void> {
  const { target } = sides;
  const clusterId = await sides.identifyEtcd();
  const state = await target.readState();
  if (state.kind === 'mirror' && state.record.clusterId !== clusterId)
    throw new MirrorError(
      `the mirror is of the etcd at ${state.record.source} (cluster ${state.record.clusterId}), not of the one at ${sides.endpoints} (cluster ${clusterId})`,
    );
  if ((await target.claim()) === null)
    throw new MirrorError(
      'doozer accepts writes, so etcd must not; to return to etcd, restore the output of "etcdctl snapshot save" from doozer',
    );
  const left = await retry(retryMs, () => new Fence(sides).lift(target.commands.importId));
  if (state.kind === 'mirror') {
    const record = JSON.stringify({ ...state.record, command: 'none' });
    // This only lets a waiting command resume sooner.
    await target.tryApply({ kind: 'mirrorRecord', record }).catch(() => {});
  }
  if (left.own.length > 0) throw new MirrorError('another cut-over has started in the meantime');
  if (left.others.length > 0)
    throw new MirrorError(
      `etcd still has an alarm that is not from this mirror (${describeAlarms(left.others)}); if no other cluster has replaced etcd, run "etcdctl alarm disarm"`,
    );
}
