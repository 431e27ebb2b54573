// The doozer cluster that holds the mirror.
import { formatEpoch, type Lineage, must, sameLineage } from '../../base/index.ts';
import { parseUri } from '../../client/connect/index.ts';
import type { Client } from '../../client/index.ts';
import { type MirrorRecord, parseMirrorRecord } from '../../core/health/index.ts';
import { etcdAuthDirectory, etcdMirrorFile, type Path } from '../../core/paths/index.ts';
import { toEtcdId } from '../../core/roster/index.ts';
import {
  type EtcdAction,
  type EtcdAuth,
  type EtcdOutcome,
  type EtcdReason,
  parseEtcdAuth,
} from '../../core/tree/index.ts';
import { ClaimLost, MirrorError } from './errors.ts';
import { ImportCommands, toRejection } from './import/import-commands.ts';

export type TargetState =
  /** The cluster accepts writes, or an unfinished import has left it without its keys. */
  | { readonly kind: 'open' | 'loading' }
  | {
      readonly kind: 'mirror';
      readonly record: MirrorRecord;
      /** Changes with each report of the following command. */
      readonly recordRevision: number;
    };

type ClaimedAction<Action = EtcdAction> = Action extends { importId: number }
  ? Omit<Action, 'importId'>
  : never;

export type Applied = { readonly reason: EtcdReason | null; readonly revision: number };

export class MirrorTarget {
  readonly client: Client;
  readonly commands: ImportCommands;
  readonly lineage: Lineage;
  /** The secret in the URI, or an empty string. */
  readonly secret: string;

  private constructor(client: Client, lineage: Lineage, secret: string) {
    this.client = client;
    this.commands = new ImportCommands(client);
    this.lineage = lineage;
    this.secret = secret;
  }

  static async open(host: {
    readonly uri: string;
    readonly connect: () => Promise<Client>;
  }): Promise<MirrorTarget> {
    const client = await host.connect();
    await client.revision();
    const { etcd, replica } = await client.admin.health();
    if (replica) throw new MirrorError('the node is a replica; connect to a member with -a');
    if (!etcd) throw toRejection({ kind: 'rejected', reason: 'notEnabled' });
    const lineage = must((await client.admin.members()).lineage, 'a serving cluster has an id');
    const uri = parseUri(host.uri);
    const target = new MirrorTarget(client, lineage, (uri.kind === 'uri' && uri.secret) || '');
    return target;
  }

  /** The id under which the cluster serves the etcd API. */
  get etcdClusterId(): bigint {
    return toEtcdId(this.lineage.clusterId);
  }

  get epoch(): string {
    return formatEpoch(this.lineage);
  }

  /** @throws MirrorError if another cluster or epoch now responds. */
  async checkLineage(): Promise<void> {
    const { lineage } = await this.client.admin.members();
    if (lineage !== null && !sameLineage(lineage, this.lineage))
      throw new MirrorError(
        'the doozer cluster was restored or replaced; check it, and start the command again',
      );
  }

  async readAuth(): Promise<EtcdAuth> {
    const files = await this.client.walk(`${etcdAuthDirectory}/**`).toArray();
    return parseEtcdAuth(files.map((file) => [file.path as Path, file]));
  }

  async readState(): Promise<TargetState> {
    for (;;) {
      const before = await this.client.stat(etcdMirrorFile);
      const { alarms, etcdMirror } = await this.client.admin.health();
      const file = await this.client.get(etcdMirrorFile);
      await this.checkLineage();
      // A health report is not linearizable, so it counts only between two reads that agree.
      if ((before === null) !== (file === null)) continue;
      if (file !== null && etcdMirror)
        return {
          kind: 'mirror',
          record: parseMirrorRecord(file.body),
          recordRevision: file.revision,
        };
      return { kind: alarms.some(({ name }) => name === 'etcd-importing') ? 'loading' : 'open' };
    }
  }

  /**
   * Makes the cluster reject all commands of the previous holder. Returns the etcd revision, or `null`
   * if the cluster accepts writes.
   */
  async claim(): Promise<number | null> {
    const { outcome, etcdRevision } = await this.commands.propose({ kind: 'mirrorClaim' });
    if (isClaimLost(outcome)) return null;
    if (outcome.kind !== 'importBegun') throw toRejection(outcome);
    this.commands.importId = outcome.importId;
    return etcdRevision;
  }

  /** @throws ClaimLost */
  async tryApply(action: ClaimedAction): Promise<Applied> {
    const { importId } = this.commands;
    const { outcome, etcdRevision } = await this.commands.propose({ ...action, importId });
    if (isClaimLost(outcome)) throw new ClaimLost();
    return { reason: outcome.kind === 'rejected' ? outcome.reason : null, revision: etcdRevision };
  }

  /** Returns the etcd revision. @throws ClaimLost, or ImportRejected for any other rejection. */
  async apply(action: ClaimedAction): Promise<number> {
    const { reason, revision } = await this.tryApply(action);
    if (reason !== null) throw toRejection({ kind: 'rejected', reason });
    return revision;
  }
}

const isClaimLost = (outcome: EtcdOutcome): boolean =>
  outcome.kind === 'rejected' && outcome.reason === 'importNotFound';

/** @throws MirrorError unless the cluster is a mirror. */
export function requireMirror(state: TargetState): MirrorRecord {
  if (state.kind === 'mirror') return state.record;
  throw new MirrorError(
    state.kind === 'open'
      ? 'the cluster is not a mirror, and accepts writes; a mirror starts with "doozer etcd import --follow" on an empty cluster'
      : 'the cluster has not finished loading its keys; wait for "doozer etcd import --follow", or start it again',
  );
}
