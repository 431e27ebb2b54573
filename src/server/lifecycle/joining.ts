import { isVoter, type Lineage } from '../../base/index.ts';
import type { Node } from '../node/index.ts';
import { attach } from './attach.ts';
import { bootOf, discoverByNames } from './boot.ts';
import { attempt, type FoundingPermission } from './discovery.ts';
import { BackupSearch } from './returning.ts';
import { discoverBySeeds } from './seeds.ts';
import type { Store } from './store.ts';
import { hintsOf, type LifeParts } from './types.ts';

/** How long an attached node waits to hear from a leader before it attaches again. */
const attachAgainMs = 5000;
const attachWithinMs = 10_000;
/** Timeout for one attach attempt during discovery, which then polls again. */
const attachOnceMs = 4000;

export type JoiningParts = {
  readonly life: LifeParts;
  readonly store: Store;
  readonly node: Node;
  /**
   * Returns true if the node belongs to a cluster, even if it has only recorded the lineage or
   * received the first entries.
   */
  readonly belongs: () => boolean;
  /** Checks whether the cluster has removed this node and, if so, makes it rejoin. */
  readonly lookIfRemoved: () => void;
  /**
   * Called once the cluster has added the node. Resolves when the data directory records that.
   * `lineage` is `null` if the response did not identify the cluster.
   */
  readonly attached: (lineage: Lineage | null) => Promise<void>;
  /** Aborted when the node instance stops. */
  readonly over: AbortSignal;
};

/**
 * Attaches a node to its cluster: initially when the node is empty, and again whenever no leader
 * contacts it.
 */
export class Joining {
  readonly #parts: JoiningParts;
  #isUnderWay = false;

  constructor(parts: JoiningParts) {
    this.#parts = parts;
  }

  get isUnderWay(): boolean {
    return this.#isUnderWay;
  }

  /**
   * Joins an empty node to its cluster according to the options. Returns `null` once joined, or a
   * permission to bootstrap.
   *
   * @throws ERR_UNREACHABLE if only attach addresses were given and none responded;
   * ERR_WRONG_CLUSTER; ERR_ACCESS_DENIED; ERR_CANCELLED if the signal aborts.
   */
  async join(): Promise<FoundingPermission | null> {
    const { life, store, node, belongs, over } = this.#parts;
    const { options, mustAttach } = life;
    const hasSeeds = (options.seeds ?? []).length > 0;
    const isKnown = store.lineage !== null;
    const boot = bootOf(options);
    const backup = new BackupSearch({ life, nodeId: node.id }, over);
    const newcomer = {
      life,
      nodeId: node.id,
      attach: (through: readonly string[]) => this.#attach(attachOnceMs, through),
      belongs,
      // A non-zero term means that another node treats this one as a member and will replicate to
      // it.
      mayFound: () => node.status().raft.term === 0,
      lookForBackup: () => backup.look(),
    };
    if (mustAttach || store.note !== null || (hasSeeds && isKnown)) {
      await this.#attach(Number.POSITIVE_INFINITY);
      return null;
    }
    if (hasSeeds) return discoverBySeeds(newcomer, over);
    if (boot === null) {
      await this.#attach(attachWithinMs);
      return null;
    }
    const isAttached =
      options.attach.length > 0 &&
      (await attempt(() => this.#attach(attachWithinMs), over)) === null;
    return isAttached ? null : discoverByNames(newcomer, boot, isKnown, over);
  }

  /**
   * Schedules a periodic check for a missing leader.
   *
   * A spare without a leader attaches again. It may have been dropped before it received anything,
   * or added by an entry that was never committed, so that no other node knows about it. A voter
   * checks whether it was removed, because all the nodes that it asks for votes may have left too.
   */
  againLater(wasAlone = false): void {
    const { life, node, over } = this.#parts;
    life.world.clock.after(attachAgainMs, () => {
      if (over.aborted) return;
      const { raft } = node.status();
      const isAlone = raft.leader === null;
      const hasVote = isVoter(raft.membership, node.id);
      if (isAlone && wasAlone && hasVote) this.#parts.lookIfRemoved();
      if (!isAlone || !wasAlone || hasVote || this.#through().length === 0) {
        this.againLater(isAlone);
        return;
      }
      this.#attach(this.#patienceMs()).then(
        () => this.againLater(),
        (error: unknown) => {
          life.logger.debug({ error: String(error) }, 'failed to reattach, will retry');
          this.againLater(true);
        },
      );
    });
  }

  /** Returns how long a node that lost contact with its cluster keeps trying to attach. */
  #patienceMs(): number {
    const { life, store } = this.#parts;
    const { seeds = [], bootUri } = life.options;
    const isSelfFinding = seeds.length > 0 || bootUri !== null;
    const isPatient = life.mustAttach || store.note !== null || isSelfFinding;
    return isPatient ? Number.POSITIVE_INFINITY : attachWithinMs;
  }

  #through(): string[] {
    const { life, node, store } = this.#parts;
    const { options, address, through } = life;
    const noted = store.note?.addresses ?? [];
    const all = [...hintsOf(options), ...through, ...noted, ...node.otherAddresses()];
    return [...new Set(all)].filter((other) => other !== address);
  }

  async #attach(withinMs: number, through: readonly string[] = this.#through()): Promise<void> {
    const { life, node, store, attached, over } = this.#parts;
    const known = store.lineage ?? store.note?.lineage ?? null;
    this.#isUnderWay = true;
    try {
      const isOlderCopy = () => node.status().isOlderCopy;
      const plan = { nodeId: node.id, lineage: known, through, withinMs, isOlderCopy };
      const { lineage, membership } = await attach(life, plan, over);
      await attached(lineage);
      if (over.aborted) return;
      life.logger.info({ members: [...membership.addresses.values()] }, 'attached');
    } finally {
      this.#isUnderWay = false;
    }
  }
}
