import { ClusterError } from '../../base/index.ts';
import type { CallOptions } from '../common/index.ts';
import { type Decision, type OperationOf, type Transaction, when } from './transaction.ts';

type Transactor = {
  transact(
    transaction: Transaction,
    options: CallOptions,
  ): Promise<Pick<Decision, 'revision' | 'succeeded'>>;
};

/** Applies `operation` if the file was last written at `revision`. `unchangedSince` would also accept a missing file. */
export async function writeIfRevision(
  client: Transactor,
  action: string,
  revision: number,
  operation: OperationOf<'set' | 'delete'>,
  options: CallOptions,
): Promise<number> {
  const compares = [when.changed(operation.path, '=', revision)];
  const decision = await client.transact({ compares, ifTrue: [operation] }, options);
  if (decision.succeeded) return decision.revision;
  throw new ClusterError('ERR_REV_MISMATCH', `${action}: it is not at revision ${revision}`);
}
