// Checks a supervised run against what really happened to its data, which no supervisor can see.
import type { LastRun } from '../../src/agent/run-state/index.ts';
import { limits } from '../../src/base/index.ts';
import { createTally } from '../tally.ts';
import { Violation } from '../witness.ts';
import { type Contents, commonPrefix, contains, noContents } from './contents.ts';
import type { Damage, Machine, Observer, Site } from './site.ts';
import { formatSaveName, type Save } from './store-model.ts';

/** The latest start of the program, and what has happened since. */
type Turn = {
  readonly host: Machine;
  readonly boot: string | undefined;
  readonly token: number;
  /** If the options have changed since, all that the earlier ones saved, or did not promise to save. */
  formerlySaved: Contents | null;
  contents: Contents;
  /** The machine gave up the lock by itself, while it could reach the cluster. */
  isPlannedEnd: boolean;
  /** The directory was replaced under the program, or another machine ran it at the same time. */
  isDamaged: boolean;
  /** The machine logged the loss of its changes as a standby, before any request to stop. */
  isLossReported: boolean;
  /** The machines that have since recorded a start. As far as others know, each has run the program. */
  readonly successors: Set<string>;
};

/** Faults and restarts that keep a save from being attempted, or its failure from being recorded. */
const slackMs = 60_000;

export class RunCheckers implements Observer {
  readonly counts = createTally([
    'starts',
    'moves',
    'plannedMoves',
    'losses',
    'saves',
    'stopsReported',
    'stopsUnsaved',
    'choices',
    'refusals',
    'optionChanges',
    'unchangedStops',
    'waitsLimited',
    'excused',
  ]);
  readonly #site: () => Site;
  readonly #hosts: readonly Machine[];
  #turn: Turn | null = null;
  /** The latest data that was saved under the lock, and the latest of which the cluster knows that. */
  #saved: Contents = noContents;
  #recorded: Contents = noContents;
  readonly #recordedAtLoad = new Map<Machine, Contents>();
  readonly #savesByName = new Map<string, Contents>();
  readonly #damage = new Set<Damage>();
  /** The machines on which the operator has agreed to a loss. */
  readonly #permitted = new Set<Machine>();
  #isForced = false;
  #hasSaveFailed = false;
  /** The machines that began to load while the last one had the data and was waiting for the lock. */
  readonly #wasWaiting = new Set<Machine>();
  /** The token with which each machine first had the lock since the last start. */
  readonly #firstTokens = new Map<Machine, { readonly token: number; readonly cluster: number }>();
  /** When the cluster first learnt of unsaved changes. */
  #unsavedAtMs: number | null = null;
  #isWarned = false;
  #isEndUnrecorded = false;
  /** The tokens of two locks, in different clusters, under which the program has run at once. */
  #overlap: readonly (number | undefined)[] = [];
  /** The directory that each machine had when it began to check its data. */
  readonly #checkedInodes = new Map<Machine, number>();

  constructor(site: () => Site, hosts: readonly Machine[]) {
    this.#site = site;
    this.#hosts = hosts;
  }

  /** True if a machine still has all data, and nothing hides that. */
  get isDataSafe(): boolean {
    const turn = this.#turn;
    return (
      this.#damage.size === 0 &&
      (turn === null || turn.host.disk.directory.contents === turn.contents)
    );
  }

  /** True from a failed save of the running program until one succeeds. */
  get hasSaveFailed(): boolean {
    return this.#hasSaveFailed;
  }

  /** The machine that ran the program last. */
  get lastHost(): Machine | undefined {
    return this.#turn?.host;
  }

  /** Call while the site still has the earlier options. */
  onOptionsChanged(): void {
    const { config, store } = this.#site();
    const turn = this.#turn;
    if (turn !== null)
      turn.formerlySaved =
        config.data === 'none' ? turn.contents : (store.latest?.contents ?? noContents);
    this.counts.optionChanges++;
    this.#savesByName.clear();
  }

  onDamage(damage: Damage): void {
    this.#damage.add(damage);
  }

  onChoice(host: Machine): void {
    this.counts.choices++;
    this.#permitted.add(host);
  }

  /** The operator lets any machine start from the latest save. */
  onUnsavedGivenUp(): void {
    this.counts.choices++;
    this.#isForced = true;
  }

  onForcedStop(): void {
    this.#isForced = true;
  }

  onLogged(host: Machine, line: string): void {
    if (line.includes('NOT FINAL')) this.#isWarned = true;
    if (line.includes('could not be recorded')) this.#isEndUnrecorded = true;
    if (line.includes('has not changed since')) {
      this.counts.unchangedStops++;
      if (host === this.#turn?.host) this.#hasSaveFailed = false;
    }
    if (line.includes('refuses to run')) this.counts.refusals++;
    if (line.includes('--unsaved-wait')) this.#onWaitOver(host);
    const { supervisor } = host;
    if (host === this.#turn?.host && line.includes('were NOT SAVED')) {
      this.#turn.isLossReported ||=
        host.disk.run.order !== 'stop' && supervisor?.state?.phase.kind === 'standby';
    }
    if (!line.startsWith('NOT SAVED') || host !== this.#turn?.host) return;
    // A process that dies at once has not stored the failure.
    this.#site().world.after(0, () => {
      this.#hasSaveFailed ||= host.supervisor === supervisor;
    });
  }

  /** A machine that has the lock decides how to get the data. */
  onLoading(host: Machine, token: number): void {
    this.#checkedInodes.set(host, host.disk.directory.inode);
    const first = this.#firstTokens.get(host);
    if (first === undefined || this.#site().cluster.id !== first.cluster) {
      this.#firstTokens.set(host, { token, cluster: this.#site().cluster.id });
    }
  }

  onLoadBegun(host: Machine): void {
    const { cluster, leaseMs, world } = this.#site();
    this.#recordedAtLoad.set(host, this.#recorded);
    const last = this.#turn?.host;
    const entry = cluster.find(last?.supervisor?.token ?? null);
    const hasData =
      last?.disk.directory.contents === this.#turn?.contents &&
      last?.supervisor?.isConnected === true;
    // The last machine may have joined the queue just after it was offered the lock.
    const hasOffered = this.#firstTokens.get(host)?.token !== host.supervisor?.token;
    const isWaiting =
      entry !== undefined && world.nowMs - entry.sinceMs > (hasOffered ? 2 * leaseMs : 1000);
    const hasHadTurn =
      entry !== undefined &&
      last !== undefined &&
      this.#firstTokens.has(last) &&
      !last.disk.run.views[0]?.question;
    if ((this.#turn?.successors.size ?? 0) > 0) return;
    if (hasData && (last === host || isWaiting || hasHadTurn)) this.#wasWaiting.add(host);
  }

  onOrderTaken(host: Machine): void {
    const turn = this.#turn;
    if (turn?.host !== host) return;
    const { contents } = host.disk.directory;
    turn.isDamaged ||= contents.previous !== turn.contents;
    turn.contents = contents;
  }

  onLockReleased(host: Machine, isConnected: boolean): void {
    const turn = this.#turn;
    if (host.program !== null)
      throw this.#violate('single', `${host.name} releases the lock while its program runs`);
    if (turn?.host !== host || host.disk.run.lock?.token !== turn.token) return;
    const { store } = this.#site();
    const isSaved =
      host.config.data === 'none' || contains(store.latest?.contents ?? noContents, turn.contents);
    if (
      !isSaved &&
      host.disk.run.order !== 'stop' &&
      this.#damage.size === 0 &&
      turn.successors.size === 0
    ) {
      throw this.#violate('handover', `${host.name} hands over although its data is not saved`);
    }
    turn.isPlannedEnd = isConnected && !this.#isEndUnrecorded;
  }

  onProgramStarted(host: Machine, token: number): void {
    const { cluster, config, store } = this.#site();
    const other = this.#hosts.find(({ program }) => program !== null);
    const turn = this.#turn;
    const isSameOverlap =
      token !== turn?.token && [token, turn?.token].every((one) => this.#overlap.includes(one));
    const isOverlapping = other !== undefined || isSameOverlap;
    if (other !== undefined) {
      // A machine that never knew the old cluster cannot wait for its leases.
      const [old, current] =
        host.disk.run.lock?.cluster === cluster.id ? [other, host] : [host, other];
      const isForeign = old.disk.run.lock?.cluster !== cluster.id && !current.hasKnownOldCluster;
      if (!isForeign && !isSameOverlap)
        throw this.#violate(
          'single',
          `${host.name} starts the program while ${other.name} runs it`,
        );
      this.counts.excused++;
      this.#overlap = [token, turn?.token];
      other.killProgram();
    }
    const isSameTenure = turn?.token === token && turn.boot === host.boot?.id;
    if (turn !== null && token <= turn.token && !isSameTenure && !this.#damage.has('cluster')) {
      throw this.#violate(
        'single',
        `${host.name} starts with token ${token} after ${turn.host.name} had ${turn.token}`,
      );
    }
    if (
      cluster.queue.length > 0 &&
      cluster.queue[0]?.token !== token &&
      !this.#damage.has('cluster')
    ) {
      throw this.#violate('single', `${host.name} starts without the lock`);
    }
    const { contents } = host.disk.directory;
    this.counts.starts++;
    if (turn !== null && turn.host !== host)
      this.counts[turn.isPlannedEnd ? 'plannedMoves' : 'moves']++;
    if (
      host.mistake !== null &&
      turn !== null &&
      !contains(contents, this.#saved) &&
      !this.#damage.has('cluster') &&
      !this.#damage.has('options')
    )
      throw this.#violate('options', `${host.name} starts with other options and without the data`);
    if (config.data !== 'none' && turn !== null) {
      if (!contents.isWhole)
        throw this.#violate('whole', `${host.name} starts with the remains of a load`);
      if (!isSameOverlap) this.#checkStart(host, contents, turn);
    }
    const isContinued = turn?.boot === host.boot?.id && turn?.contents === contents;
    if (!isContinued || store.latest?.contents === contents) this.#hasSaveFailed = false;
    this.#turn = {
      host,
      boot: host.boot?.id,
      token,
      formerlySaved: null,
      contents,
      isPlannedEnd: false,
      isLossReported: false,
      isDamaged: isOverlapping || this.#checkedInodes.get(host) !== host.disk.directory.inode,
      successors: new Set(),
    };
    this.#saved = commonPrefix(this.#saved, contents);
    this.#recorded = commonPrefix(this.#recorded, contents);
    this.#isWarned = false;
    this.#isEndUnrecorded = false;
    this.#firstTokens.clear();
    this.#recordedAtLoad.clear();
    this.#wasWaiting.clear();
    if (!isSameTenure) this.#isForced = false;
  }

  onStored(host: Machine, save: Save): void {
    const { cluster, store } = this.#site();
    const { contents } = save;
    this.#savesByName.set(formatSaveName(save), contents);
    // A rollback during a save, like one just after it, shows only at the next save.
    const isRolledBack = this.#damage.has('store') && save.holder > store.latestHolder;
    if (isRolledBack && host === this.#turn?.host) this.#hasSaveFailed = false;
    if (store.latest !== save) return;
    this.counts.saves++;
    if (!contents.isWhole) throw this.#violate('whole', `${host.name} saves the remains of a load`);
    if (save.isFinal && host.program !== null && host.supervisor?.state?.saves.attempt?.isFinal) {
      throw this.#violate('whole', `${host.name} makes a final save while its program runs`);
    }
    const isPermitted = this.#permitted.delete(host);
    if (!contains(contents, this.#saved) && !isPermitted && !this.#damage.has('store')) {
      throw this.#violate(
        'newer',
        `${host.name} saves ${contents.count} orders over ${this.#saved.count}`,
      );
    }
    if (host === this.#turn?.host) this.#hasSaveFailed = false;
    // Another machine that has the lock may already have loaded.
    if (host !== this.#turn?.host || cluster.queue[0]?.token !== this.#turn.token) return;
    this.#saved = contents;
    if (isPermitted) this.#recorded = commonPrefix(this.#recorded, contents);
  }

  onRecorded(run: LastRun): void {
    const turn = this.#turn;
    if (run.stores?.length === 0) this.#damage.add('options');
    if (run.end === 'unsaved') this.#unsavedAtMs ??= this.#site().world.nowMs;
    if (turn !== null && run.host !== turn.host.name && run.isSelfReported === undefined)
      turn.successors.add(run.host);
    const contents = this.#savesByName.get(run.saves[this.#site().store.id] ?? '');
    if (
      contents === undefined ||
      !contains(this.#saved, contents) ||
      run.host !== this.#turn?.host.name
    )
      return;
    if (run.lineage !== this.#site().cluster.record.lineage) return;
    this.#recorded = contents;
    // The store and the cluster agree on the data again.
    if (
      contents === this.#site().store.latest?.contents &&
      contents === this.#saved &&
      contains(this.#turn.contents, contents)
    ) {
      this.#damage.delete('store');
    }
  }

  /** `usedFraction` is the part of `--stop-time` that the stop took. */
  onStopReported(host: Machine, isSaved: boolean, usedFraction: number): void {
    const { store } = this.#site();
    const turn = this.#turn;
    this.counts[isSaved ? 'stopsReported' : 'stopsUnsaved']++;
    host.trace(isSaved ? 'is stopped' : 'is stopped, NOT SAVED');
    if (host.config.data === 'none' || turn?.host !== host || turn.boot !== host.boot?.id) return;
    if (this.#damage.size > 0) return;
    if (!isSaved && turn.isPlannedEnd && !this.#isForced && usedFraction < 0.6) {
      throw this.#violate(
        'handover',
        `--stop on ${host.name} gives up saving although it has time`,
      );
    }
    const saved = turn.formerlySaved ?? store.latest?.contents ?? noContents;
    if (!isSaved || contains(saved, turn.contents)) return;
    // The loss belongs to an earlier takeover, not to this stop.
    if (turn.isLossReported && turn.successors.size > 0) return;
    throw this.#violate(
      'status',
      `--stop on ${host.name} reports nothing, but its data is not saved`,
    );
  }

  /** Ends the run at once, because the supervisor would treat the error as a failed effect. */
  #violate(checker: string, message: string): Violation {
    const violation = new Violation(checker, message);
    this.#site().fail(violation);
    return violation;
  }

  #onWaitOver(host: Machine): void {
    const { nowMs } = this.#site().world;
    const waitedMs = nowMs - (this.#unsavedAtMs ?? nowMs);
    if (
      waitedMs < (host.config.unsavedWaitMs ?? Number.POSITIVE_INFINITY) &&
      this.#damage.size === 0
    )
      throw this.#violate('handover', `${host.name} gives up unsaved changes after ${waitedMs} ms`);
    this.counts.waitsLimited++;
    this.#isForced = true;
  }

  #checkStart(host: Machine, contents: Contents, turn: Turn): void {
    const lostMs = turn.contents.workMs - commonPrefix(contents, turn.contents).workMs;
    const isPermitted = this.#permitted.has(host);
    if (lostMs === 0) return;
    this.counts.losses++;
    if (isPermitted) return;
    const loss = `${host.name} starts without the last ${lostMs} ms of the orders on ${turn.host.name}`;
    const isJustReplaced = this.#checkedInodes.get(host) !== host.disk.directory.inode;
    // Once the machine with the data has dropped its options, as if on purpose, no data moves.
    const isDropped = this.#damage.has('options') && !this.#recordedAtLoad.has(host);
    if (isJustReplaced || isDropped || this.#isUndetectable(host, contents))
      return void this.counts.excused++;
    if (!contains(contents, this.#saved))
      throw this.#violate('newer', `${loss}, some of which were saved`);
    const isIntact =
      !turn.isDamaged &&
      (turn.host.disk.directory.contents === turn.contents || this.#damage.size === 0);
    if (this.#isForced) return;
    if (turn.isPlannedEnd && isIntact && !this.#damage.has('cluster'))
      throw this.#violate('handover', `${loss}, after a planned handover`);
    this.#checkLoss(host, turn, lostMs, loss);
  }

  #checkLoss(host: Machine, turn: Turn, lostMs: number, loss: string): void {
    const { leaseMs, transferMsMax } = this.#site();
    const damage = this.#damage;
    const intervalMs = this.#hasSaveFailed ? limits.keptRollbackMsMax : limits.keptEveryMs;
    const boundMs = intervalMs + 2 * transferMsMax + leaseMs + slackMs;
    if (lostMs > boundMs && !turn.isDamaged && !damage.has('cluster'))
      throw this.#violate('interval', loss);
    if (turn.isDamaged || damage.has('image') || damage.has('directory')) return;
    if (this.#wasWaiting.has(host))
      throw this.#violate('live', `${loss}, which was there to continue`);
    if (!this.#isWarned && !damage.has('cluster'))
      throw this.#violate('status', `${loss}, and does not say so`);
  }

  /** Returns true if no record that has survived shows that this data lacks a save. */
  #isUndetectable(host: Machine, contents: Contents): boolean {
    const damage = this.#damage;
    const isFenced = this.#site().config.data === 'fenced';
    if (damage.has('store') && (!isFenced || damage.has('cluster'))) return true;
    if (damage.has('cluster') && damage.has('image')) return true;
    if (contains(contents, this.#saved)) return damage.has('store');
    if (damage.has('store') && contains(contents, this.#recordedAtLoad.get(host) ?? this.#recorded))
      return true;
    return damage.has('image') && contains(contents, this.#recorded);
  }
}
