// Stops etcd's writes and lease expiry with a CORRUPT alarm, which etcd replicates and persists.
//
// The alarm's member id names the mirror and the claim of one cut-over. A delayed request to remove
// an earlier fence therefore never removes a later one, and two mirrors cannot both take over.
import { toEtcdId } from '../../../core/roster/index.ts';
import { type AlarmMember, grpcCodes } from '../../../protocol/etcd/index.ts';
import { GrpcError, MirrorError } from './errors.ts';
import type { EtcdClient } from './etcd-client.ts';
import type { Sides } from './sides.ts';

const claimBits = 40n;

export class Fence {
  readonly #etcd: EtcdClient;
  readonly #tag: bigint;

  constructor({ etcd, target }: Sides) {
    this.#etcd = etcd;
    this.#tag = toEtcdId(`${target.epoch} ${target.lineage.clusterId}`) >> claimBits;
  }

  /** Returns the claims under which this mirror has fenced etcd, and all other alarms. */
  async list(): Promise<{ claims: number[]; others: AlarmMember[] }> {
    const { alarms } = await this.#etcd.call('alarm', { action: 'GET' });
    const isOwn = ({ alarm, memberId }: AlarmMember): boolean =>
      alarm === 'CORRUPT' && memberId >> claimBits === this.#tag;
    return {
      claims: alarms.filter(isOwn).map(({ memberId }) => Number(memberId - this.#toId(0))),
      others: alarms.filter((alarm) => !isOwn(alarm)),
    };
  }

  async raise(claim: number): Promise<void> {
    await this.#send('ACTIVATE', claim);
  }

  /** @throws MirrorError unless etcd has this fence and no other alarm, and rejects a write. */
  async verify(claim: number): Promise<void> {
    const [{ claims, others }, rejection] = await Promise.all([this.list(), this.#tryWrite()]);
    checkNoAlarms(others);
    if (!claims.includes(claim) || rejection !== grpcCodes.dataLoss)
      throw new MirrorError('etcd still accepts writes; make sure that nothing disarms its alarms');
  }

  /** Removes the fences of `claim` and earlier ones. Returns the alarms that remain. */
  async lift(claim: number): Promise<{ claims: number[]; others: AlarmMember[] }> {
    for (const earlier of (await this.list()).claims)
      if (earlier <= claim) await this.#send('DEACTIVATE', earlier);
    return await this.list();
  }

  /** Revoking lease 0 passes through etcd's log, and never changes anything. Returns the status code. */
  async #tryWrite(): Promise<number> {
    try {
      await this.#etcd.call('leaseRevoke', { id: 0n });
      return 0;
    } catch (error) {
      if (error instanceof GrpcError && error.code !== grpcCodes.unavailable) return error.code;
      throw error;
    }
  }

  async #send(action: 'ACTIVATE' | 'DEACTIVATE', claim: number): Promise<void> {
    await this.#etcd.call('alarm', { action, alarm: 'CORRUPT', memberId: this.#toId(claim) });
  }

  #toId(claim: number): bigint {
    return (this.#tag << claimBits) + BigInt(claim);
  }
}

export const describeAlarms = (alarms: readonly AlarmMember[]): string =>
  alarms.map(({ alarm, memberId }) => `${alarm} of member ${memberId.toString(16)}`).join(', ');

/** Another CORRUPT alarm may be another mirror's fence. In etcd 3.5, any change of a NOSPACE alarm lifts the fence. */
export function checkNoAlarms(others: readonly AlarmMember[]): void {
  if (others.length > 0)
    throw new MirrorError(
      `etcd has an alarm that is not from this mirror (${describeAlarms(others)}); if no other cluster has replaced etcd, remove its cause and run "etcdctl alarm disarm"`,
    );
}
