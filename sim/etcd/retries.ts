// The rules by which etcd's Go client and gRPC repeat a call, without the program's knowledge.
import {
  type EtcdError,
  etcdErrors,
  grpcCodes,
  type MethodName,
} from '../../src/protocol/etcd/index.ts';
import { unprocessedStatus } from './grpc-connection.ts';

export const attemptsMax = 100;
export const backoffMs = 25;

/**
 * The Go client also repeats `leaseGrant`. It lets the server choose the id, so that grants another
 * lease, as the next task of a workload does.
 */
const repeatableMethods: readonly MethodName[] = [
  'range',
  'leaseRevoke',
  'leaseKeepAlive',
  'leaseTimeToLive',
  'memberList',
  'moveLeader',
];

/** Returns true if any call is repeated after `status`, which therefore must rule out an effect. */
export const isAlwaysRepeated = (status: EtcdError): boolean =>
  status === unprocessedStatus ||
  status.code === grpcCodes.deadlineExceeded ||
  status.code === grpcCodes.canceled ||
  status.message === etcdErrors.notSupportedForLearner.message;

/** @param status  `null` if the connection has failed. */
export function isRepeated(method: MethodName, status: EtcdError | null): boolean {
  if (status !== null && isAlwaysRepeated(status)) return true;
  const isUnavailable = status === null || status.code === grpcCodes.unavailable;
  return isUnavailable && repeatableMethods.includes(method);
}
