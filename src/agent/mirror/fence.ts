// Stops etcd's writes and lease expiry with a CORRUPT alarm, which etcd replicates and persists.
// In etcd 3.5, raising the first NOSPACE alarm or disarming the last one cancels its effect. The fence
// therefore begins with one.
//
// The alarm's member id names the mirror and the claim of one cut-over. A delayed request to remove
// an earlier fence therefore never removes a later one, and two mirrors cannot both take over.
import { compareText } from '../../base/index.ts';
import { toEtcdId } from '../../core/roster/index.ts';
import type { AlarmMember } from '../../protocol/etcd/index.ts';
import { GrpcError, MirrorError } from './errors.ts';
import type { EtcdClient } from './etcd-client.ts';
import type { Sides } from './sides.ts';

const claimBits = 40n;

/** The alarms with which this mirror has fenced etcd, and all others. */
export type Alarms = Record<'own' | 'others', readonly AlarmMember[]>;

export class Fence {
  readonly #etcd: EtcdClient;
  readonly #tag: bigint;

  constructor({ etcd, target }: Sides) {
    this.#etcd = etcd;
    this.#tag = toEtcdId(`${target.epoch} ${target.lineage.clusterId}`) >> claimBits;
  }

  async list(): Promise<Alarms> {
    const { alarms } = await this.#etcd.call('alarm', { action: 'GET' });
    const isOwn = ({ memberId }: AlarmMember): boolean => memberId >> claimBits === this.#tag;
    return { own: alarms.filter(isOwn), others: alarms.filter((alarm) => !isOwn(alarm)) };
  }

  /** Returns why a mirror of this etcd is not current, or `null`. */
  async describe(): Promise<string | null> {
    const { others, own } = await this.list();
    if (own.length > 0)
      return 'etcd rejects writes since a cut-over was interrupted; run "doozer etcd import" with --cut-over or --abort';
    const corrupt = others.filter(({ alarm }) => alarm === 'CORRUPT');
    return corrupt.length === 0
      ? null
      : `etcd rejects writes (${describeAlarms(corrupt)}); it is damaged, or another cluster has replaced it`;
  }

  async raise(claim: number): Promise<void> {
    for (const alarm of ['NOSPACE', 'CORRUPT'] as const)
      await this.#etcd.call('alarm', { action: 'ACTIVATE', alarm, memberId: this.#toId(claim) });
  }

  /** @throws MirrorError unless etcd has this fence and no other alarm, and rejects a write. */
  async verify(claim: number): Promise<void> {
    checkNoAlarms((await this.list()).others);
    if (!(await this.isIntact(claim)))
      throw new MirrorError('etcd still accepts writes; make sure that nothing disarms its alarms');
  }

  /** Returns true if etcd has both alarms of this fence, and rejects a write. */
  async isIntact(claim: number): Promise<boolean> {
    const [{ own }, isRejecting] = await Promise.all([this.list(), this.rejectsWrites()]);
    return isRejecting && own.filter(({ memberId }) => memberId === this.#toId(claim)).length === 2;
  }

  /** Raises a fence again. @throws MirrorError if etcd then still accepts writes. */
  async restore(claim: number): Promise<void> {
    await this.raise(claim);
    if (await this.isIntact(claim)) return;
    // In etcd 3.5, only the first CORRUPT alarm has an effect.
    const { others, own } = await this.list();
    checkNoAlarms(others.filter(({ alarm }) => alarm === 'CORRUPT'));
    for (const alarm of own.filter((each) => each.alarm === 'CORRUPT'))
      await this.#etcd.call('alarm', { action: 'DEACTIVATE', ...alarm });
    await this.raise(claim);
    if (!(await this.isIntact(claim)))
      throw new MirrorError('etcd still accepts writes after its alarms were raised; stop it now');
  }

  /** Removes the fences of `claim` and earlier ones. Returns the alarms that remain. */
  async lift(claim: number): Promise<Alarms> {
    const earlier = (await this.list()).own.filter(({ memberId }) => memberId <= this.#toId(claim));
    for (const alarm of earlier.toSorted((a, b) => compareText(a.alarm, b.alarm)))
      await this.#etcd.call('alarm', { action: 'DEACTIVATE', ...alarm });
    return await this.list();
  }

  /** Revoking lease 0 passes through etcd's log, and never changes anything. */
  async rejectsWrites(): Promise<boolean> {
    try {
      await this.#etcd.call('leaseRevoke', { id: 0n });
      return false;
    } catch (error) {
      // etcd's gRPC proxy forwards only the message of an error, and not its code.
      const message = error instanceof GrpcError ? error.message : '';
      if (message.includes('corrupt cluster')) return true;
      if (message.includes('lease not found')) return false;
      throw error;
    }
  }

  #toId(claim: number): bigint {
    return (this.#tag << claimBits) + BigInt(claim);
  }
}

export const findLatestClaim = (own: readonly AlarmMember[]): number =>
  Math.max(...own.map(({ memberId }) => Number(BigInt.asUintN(Number(claimBits), memberId))));

export const describeAlarms = (alarms: readonly AlarmMember[]): string =>
  alarms.map(({ alarm, memberId }) => `${alarm} of member ${memberId.toString(16)}`).join(', ');

/** Another CORRUPT alarm may be another mirror's fence. */
export function checkNoAlarms(others: readonly AlarmMember[]): void {
  if (others.length > 0)
    throw new MirrorError(
      `etcd has an alarm that is not from this mirror (${describeAlarms(others)}); if no other cluster has replaced etcd, remove its cause and run "etcdctl alarm disarm"`,
    );
}
