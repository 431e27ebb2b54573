import { setTimeout as delay } from 'node:timers/promises';
import { backoffMs, ClusterError } from '../../../base/index.ts';
import type { Client } from '../../../client/index.ts';
import type {
  EtcdAction,
  EtcdImportedKey,
  EtcdOutcome,
  EtcdReason,
  ImportedAuth,
} from '../../../core/tree/index.ts';
import type { SnapshotLease } from '../../../protocol/etcd/index.ts';
import { relayEtcdAction } from './relay-action.ts';

/** The cluster rejected a step of the import. */
export class ImportRejected extends Error {
  override readonly name = 'ImportRejected';
  reason: EtcdReason | null = null;
}

const notEnabled = 'the cluster does not serve the etcd API; start its nodes with -etcd first';
const explanations: Partial<Record<EtcdReason, string>> = {
  notEnabled,
  notEmpty: 'the cluster already has etcd keys; use an empty cluster, or delete them first',
  readOnlyMirror: 'the cluster is a mirror of a running etcd; use an empty cluster',
  importNotFound: 'another import has started in the meantime',
};

/** Long enough for an election or the restart of a node. */
const retryMs = 30_000;
const transientCodes = new Set([
  'ERR_NO_LEADER',
  'ERR_OVERLOADED',
  'ERR_PROPOSAL_OVERWRITTEN',
  'ERR_OUTCOME_UNKNOWN',
  'ERR_UNREACHABLE',
  'ERR_TIMEOUT',
]);

/** Proposes the commands of one import through `relay`. All but the last are safe to retry. */
export class ImportCommands {
  /** Whether the import may have begun, and whether it may have finished. */
  state: 'none' | 'begun' | 'finishing' = 'none';
  importId = 0;
  readonly #client: Client;

  constructor(client: Client) {
    this.#client = client;
  }

  /**
   * The trial belongs to no import, so it changes nothing.
   *
   * @throws ClusterError if the settings of the nodes do not allow authentication.
   */
  async checkUsersAllowed({ tokenKey }: ImportedAuth): Promise<void> {
    const auth = { revision: 0, tokenKey: tokenKey && '', users: [], roles: [] };
    await this.propose({ kind: 'importFinishWithAuth', importId: 0, revision: 0, auth });
  }

  /** Removes what an unfinished import left, and makes the etcd API unavailable. */
  async begin(): Promise<void> {
    for (;;) {
      const { outcome } = await this.propose({ kind: 'importBegin' });
      if (outcome.kind !== 'importBegun') throw toRejection(outcome);
      this.state = 'begun';
      this.importId = outcome.importId;
      if (outcome.left === 0) return;
    }
  }

  async addLease({ id, ttl: ttlSeconds }: SnapshotLease): Promise<void> {
    const { importId } = this;
    const { outcome } = await this.propose({ kind: 'importLease', importId, id, ttlSeconds });
    const isRetry = outcome.kind === 'rejected' && outcome.reason === 'leaseExists';
    if (outcome.kind !== 'granted' && !isRetry) throw toRejection(outcome);
  }

  /** Returns the number of keys that were skipped because their lease has expired. */
  async addKeys(keys: readonly EtcdImportedKey[]): Promise<number> {
    const { outcome } = await this.propose({ kind: 'importKeys', importId: this.importId, keys });
    if (outcome.kind !== 'imported') throw toRejection(outcome);
    return outcome.skipped;
  }

  /** Returns the cluster's new etcd revision. */
  async finish(revision: number, auth: ImportedAuth | null): Promise<number> {
    const fields = { importId: this.importId, revision };
    const reply = await this.propose(
      auth === null
        ? { kind: 'importFinish', ...fields }
        : { kind: 'importFinishWithAuth', ...fields, auth },
    );
    if (reply.outcome.kind !== 'done') throw toRejection(reply.outcome);
    return reply.etcdRevision;
  }

  /** Retries for 30 s. */
  async propose(action: EtcdAction): Promise<{ outcome: EtcdOutcome; etcdRevision: number }> {
    const deadline = performance.now() + retryMs;
    for (let attempt = 0; ; attempt++) {
      try {
        const reply = await relayEtcdAction(this.#client, action);
        if (reply?.kind === 'etcd') return reply;
        throw new ImportRejected(reply?.kind === 'refused' ? reply.detail : notEnabled);
      } catch (error) {
        if (!(error instanceof ClusterError)) throw error;
        if (error.effect !== 'none') {
          this.state =
            action.kind.startsWith('importFinish') && this.importId !== 0 ? 'finishing' : 'begun';
        }
        const canRetry = transientCodes.has(error.code) && this.state !== 'finishing';
        if (!canRetry || performance.now() > deadline) throw error;
        await delay(backoffMs(attempt, 50, 1000));
      }
    }
  }
}

export function toRejection(outcome: EtcdOutcome): ImportRejected {
  const reason = outcome.kind === 'rejected' ? outcome.reason : null;
  const fallback = `the cluster rejected a command (${reason ?? outcome.kind})`;
  return Object.assign(new ImportRejected((reason && explanations[reason]) ?? fallback), {
    reason,
  });
}
