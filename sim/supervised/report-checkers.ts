// Checks the status and the registered instance of a supervised run, and that a standby takes over.
import { Violation } from '../witness.ts';
import type { Host } from './host.ts';
import type { Condition, Site } from './site.ts';

/** The registry may lag the program by this much. */
const registryLagMs = 2000;
/** A standby without faults takes over within this time from a machine that runs nothing. */
const takeoverMs = 150_000;
const storeFaults: readonly Condition[] = [
  'storeRefuses',
  'storeHangs',
  'storeLosesResponses',
  'diskFrozen',
];
const machineFaults: readonly Condition[] = ['diskFull', 'noVariables', 'crashing'];

/** `--save` runs only under the lock of a start, so a holder that cannot start keeps the only copy. */
function isUnableToSave(host: Host): boolean {
  const state = host.supervisor?.state;
  if (state?.config.data !== 'unfenced' || !host.has('noVariables')) return false;
  const { isHopeless, isOwed, token } = state.saves;
  return isOwed && !isHopeless && token !== null && token !== (state.lease?.token ?? token);
}

export class ReportCheckers {
  readonly #site: Site;
  readonly #hosts: readonly Host[];
  readonly #sinceMs = new Map<string, number>();

  constructor(site: Site, hosts: readonly Host[]) {
    this.#site = site;
    this.#hosts = hosts;
  }

  tick(): void {
    const { checkers, cluster, leaseMs } = this.#site;
    const [entry] = cluster.queue;
    const active = this.#hosts.find(({ program }) => program !== null);
    const holder = this.#hosts.find(
      ({ supervisor }) => supervisor?.isConnected && supervisor.token === entry?.token,
    );
    const isServing = active !== undefined && !active.has('unhealthy');
    const isTroubled = holder !== undefined && (!isServing || checkers.hasSaveFailed);
    const isKnown = this.#measure('trouble', isTroubled) > leaseMs && entry?.problem !== undefined;
    for (const host of this.#hosts)
      this.#checkStatus(host, isKnown || (entry === undefined && active === undefined));
    const isFalse =
      holder !== undefined &&
      entry?.instance?.state === 'passing' &&
      !(isServing && active === holder);
    if (this.#measure('instance', isFalse) > registryLagMs) {
      throw new Violation(
        'registry',
        `${holder?.name} is registered as passing, but does not serve`,
      );
    }
    if (this.#measure('idle', active === undefined && this.#couldTakeOver()) > takeoverMs) {
      throw new Violation(
        'progress',
        `${entry?.host} has the lock and runs nothing, while a standby could`,
      );
    }
  }

  #checkStatus(host: Host, isTroubled: boolean): void {
    // A watchdog without its supervisor is about to start one.
    if (host.boot === null || (host.supervisor === null && host.hasWatchdog)) return;
    if ((host.isSupervised && !isTroubled) || host.readProblem() !== null) return;
    const reason = host.isSupervised ? 'the program is not well' : 'it has no supervisor';
    throw new Violation('status', `the status on ${host.name} is 0, but ${reason}`);
  }

  #couldTakeOver(): boolean {
    const isBlocked = (host: Host): boolean =>
      isUnableToSave(host) ||
      // It has the latest data, so it tries to move that to the other store.
      (host.mistake === 'otherStore' && !host.disk.run.refusal && host.isSupervised) ||
      storeFaults.some((fault) => host.has(fault)) ||
      Boolean(host.disk.run.views[0]?.question) ||
      (host.isSupervised && host.disk.run.order === 'stop');
    const isReady = (host: Host): boolean =>
      host.supervisor?.isConnected === true &&
      host.mistake === null &&
      !host.disk.run.refusal &&
      !machineFaults.some((fault) => host.has(fault));
    const { config, store } = this.#site;
    if (config.data !== 'none' && store.latest === null) return false;
    return !this.#hosts.some(isBlocked) && this.#hosts.some(isReady);
  }

  /** Returns for how long a condition has held. */
  #measure(name: string, holds: boolean): number {
    const { nowMs } = this.#site.world;
    const sinceMs = holds ? (this.#sinceMs.get(name) ?? nowMs) : nowMs;
    if (holds) this.#sinceMs.set(name, sinceMs);
    else this.#sinceMs.delete(name);
    return nowMs - sinceMs;
  }
}
