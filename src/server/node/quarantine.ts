import { limits, type NodeId } from '../../base/index.ts';
import type { Applier } from './applier.ts';
import type { Common } from './common.ts';
import type { Divergence } from './digest-judge.ts';
import type { Digests } from './digests.ts';
import type { SnapshotReceiver } from './snapshot-receiver.ts';
import type { SnapshotSender } from './snapshot-sender.ts';
import type { SnapshotWriter } from './snapshot-writer.ts';

export type QuarantineParts = Common & {
  readonly applier: Applier;
  readonly digests: Digests;
  readonly snapshotReceiver: SnapshotReceiver;
  readonly snapshotSender: SnapshotSender;
  readonly snapshotWriter: SnapshotWriter;
};

/** One node is asked so many times, once a beat, before the next one is: it may have to write first. */
const asksEach = 5;
/**
 * A diverged node holds the longest log perhaps, and then nobody else can be elected. So long without
 * a leader, it may campaign all the same; when it leads it hands over at once.
 */
const leaderlessBeatsMax = Math.ceil((2 * limits.requestTimeoutMs) / limits.digestEveryMs);

/**
 * What a node does whose state differs from that of a majority: it serves nobody and does not lead, keeps the
 * state for people, and takes another node's in its place. Log, term and vote are right and stay: it
 * goes on voting and acknowledging, so that a cluster loses no voter by it. No snapshot is written
 * meanwhile, so the log grows until another state is here.
 *
 * Nothing of this is written down. A start begins with what the disk holds: if that is wrong too, the
 * others say so again within a beat or two, as they did the first time.
 */
export class Quarantine {
  readonly #parts: QuarantineParts;
  #divergence: Divergence | null = null;
  #asks = 0;
  #leaderlessBeats = 0;
  #isBarred = false;

  constructor(parts: QuarantineParts) {
    this.#parts = parts;
  }

  get divergence(): Divergence | null {
    return this.#divergence;
  }

  /** The digests were compared anew. */
  beat(): void {
    const { diverged } = this.#parts.digests.judgement;
    if (this.#divergence === null && diverged !== null) this.#begin(diverged);
    if (this.#divergence !== null) this.#goOn(this.#divergence);
  }

  /**
   * Between turns: the state that arrived takes the place of the wrong one once the log reaches as far.
   *
   * @returns whether it did.
   */
  settle(): boolean {
    if (this.#divergence === null) return false;
    const { applier, snapshotReceiver } = this.#parts;
    const received = snapshotReceiver.replacement(applier.takenIndex);
    if (received === null) return false;
    applier.replace(received.state, received.meta);
    this.installed();
    return true;
  }

  /** The state is another node's, in whichever way it came. */
  installed(): void {
    const { digests, logger, applier } = this.#parts;
    digests.replaced();
    if (this.#divergence === null) return;
    this.#divergence = null;
    this.#bar(false);
    logger.info({ index: applier.applied.index }, 'the condemned state is replaced');
  }

  #begin(divergence: Divergence): void {
    const { applier, snapshotSender, snapshotWriter, logger, owner } = this.#parts;
    this.#divergence = divergence;
    this.#asks = 0;
    this.#leaderlessBeats = 0;
    const { index, digest, majority, agree } = divergence;
    const fields = { index, digest, majority, agree };
    logger.error(fields, 'this node holds another state than a majority: it is condemned');
    applier.freeze();
    snapshotSender.endAll();
    snapshotWriter.diverge();
    this.#bar(true);
    owner.diverged();
  }

  #goOn({ agree }: Divergence): void {
    const { core, snapshotReceiver, applier, id, outbox, owner } = this.#parts;
    const { leader, membership, role, progress, transferring, term } = core;
    this.#leaderlessBeats = leader === null ? this.#leaderlessBeats + 1 : 0;
    this.#bar(this.#leaderlessBeats < leaderlessBeatsMax);
    const others = agree.filter((other) => other !== id && membership.addresses.has(other));
    if (role === 'leader' && !transferring) {
      const held = (other: NodeId) => progress.find((p) => p.id === other)?.matched ?? 0;
      const voters = others.filter((other) => membership.voters.includes(other));
      const best = voters.sort((a, b) => held(b) - held(a))[this.#asks % voters.length];
      // Refused or late, it is asked for again.
      if (best !== undefined) void owner.transferLeadership(best).catch(() => {});
    }
    const giver = others[Math.floor(this.#asks / asksEach) % others.length];
    this.#asks++;
    if (giver === undefined || snapshotReceiver.active) return;
    outbox.add(giver, { kind: 'snapshotWanted', term, index: applier.applied.index });
    outbox.flush();
  }

  #bar(on: boolean): void {
    if (this.#isBarred === on) return;
    this.#isBarred = on;
    this.#parts.owner.offer({ kind: 'diverged', on });
  }
}
