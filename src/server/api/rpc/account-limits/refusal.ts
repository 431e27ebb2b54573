import { ClusterError, type ErrorCode } from '../../../../base/index.ts';
import { type AccountLimitName, accountLimitOptions } from '../../../../protocol/index.ts';

/** A refusal by a limit of an account. The etcd API passes on its message, unlike those of other errors. */
export class AccountLimitError extends ClusterError {}

/** Ends a write that was still waiting for its account's rate when the node began to stop. */
export class UnacceptedWriteError extends ClusterError {}

/** What the limits of all accounts have done on this node. */
export class AccountLimitCounts {
  readonly refusalsByLimit: Record<AccountLimitName, number> = {
    connections: 0,
    watches: 0,
    leases: 0,
    writesPerSecond: 0,
  };
  delayedWrites = 0;
}

const wordings: Readonly<
  Record<AccountLimitName, { readonly code: ErrorCode; readonly remedy: string }>
> = {
  connections: { code: 'ERR_OVERLOADED', remedy: 'close unused connections' },
  watches: { code: 'ERR_OVERLOADED', remedy: 'cancel unused watches' },
  // The count is the same on every node, so the library must not retry.
  leases: { code: 'ERR_QUOTA_EXCEEDED', remedy: 'end unused leases and clients' },
  writesPerSecond: { code: 'ERR_OVERLOADED', remedy: 'write less often' },
};

/** Counts a refusal and returns its error. `amount` is the limit with its unit. */
export type Refuse = (limit: AccountLimitName, action: string, amount: string) => ClusterError;

export const createRefuse =
  (account: string, counts: AccountLimitCounts): Refuse =>
  (limit, action, amount) => {
    counts.refusalsByLimit[limit] += 1;
    const { code, remedy } = wordings[limit];
    return new AccountLimitError(
      code,
      `Cannot ${action}: the account ${account} has reached its limit of ${amount}; ${remedy}, or raise the limit with \`doozer access limit ${account} --${accountLimitOptions[limit]} N\``,
    );
  };
