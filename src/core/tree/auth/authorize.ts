// Checks a command against the users and roles that exist when it is applied. The refusal texts are
// frozen (see `Refusal`).
import type { LeaseId } from '../../../base/index.ts';
import type { Refusal } from '../commands/guards.ts';
import { type EtcdState, findEtcdLease } from '../etcd/state.ts';
import type { EtcdAction, EtcdOperation } from '../etcd/types.ts';
import { leaseKey } from '../lease.ts';
import type { TreeState } from '../state.ts';
import type { Command, CommandEnvelope, Operation } from '../types.ts';
import { isUserAuthorName, parseUserAuthorName } from './names.ts';
import { type EtcdAuth, emptyEtcdAuth } from './types.ts';
import { findUserAccess } from './user-access.ts';

export const getEtcdAuth = ({ etcd }: Pick<TreeState, 'etcd'>): EtcdAuth =>
  etcd?.auth ?? emptyEtcdAuth;

export const isEtcdAuthEnabled = (state: Pick<TreeState, 'etcd'>): boolean =>
  getEtcdAuth(state).tokenKey !== null;

export const changesEtcdAuth = (command: Command): boolean =>
  command.kind === 'etcd' && (command.action.kind === 'auth' || 'auth' in command.action);

export function enablesEtcdAuth(command: Command): boolean {
  if (command.kind !== 'etcd') return false;
  const { action } = command;
  if ('auth' in action) return action.auth.tokenKey !== null;
  return action.kind === 'auth' && action.change.kind === 'enable';
}

export const userDenied: Refusal = {
  code: 'ERR_ACCESS_DENIED',
  errorFileText: 'permission denied',
  detail: 'permission denied: this needs an etcd user whose roles allow it',
};

/** Decides for anonymous clients and etcd users. Nodes check other clients before they propose a command. */
export function authorize(
  { etcd, leases }: TreeState,
  { by, command }: CommandEnvelope,
): 'denied' | 'allowed' | 'allowedWithAnyLease' {
  if (by === null || etcd === null || etcd.auth === emptyEtcdAuth) return 'allowed';
  if (by.name === '') return etcd.auth.tokenKey === null ? 'allowed' : 'denied';
  if (!isUserAuthorName(by.name)) return 'allowed';
  const access = findUserAccess(etcd.auth, parseUserAuthorName(by.name));
  if (access?.isRoot) return 'allowedWithAnyLease';
  if (!access?.mayRun(command)) return 'denied';
  for (const id of new Set(listLeases(etcd, command))) {
    const lease = id === undefined ? undefined : leases.get(leaseKey(id));
    if (lease !== undefined && !access.mayAccessLease('write', lease)) return 'denied';
  }
  return command.kind === 'etcd' ? 'allowedWithAnyLease' : 'allowed';
}

/** Lists the leases that a command revokes or attaches files to. */
function listLeases(etcd: EtcdState, command: Command | Operation): (LeaseId | undefined)[] {
  if (command.kind === 'etcd')
    return listEtcdLeases(command.action).map((id) => findEtcdLease(etcd, id));
  if (command.kind === 'transaction')
    return [...command.ifTrue, ...command.ifFalse].flatMap((it) => listLeases(etcd, it));
  return 'lease' in command ? [command.lease] : [];
}

function listEtcdLeases(action: EtcdAction | EtcdOperation): bigint[] {
  if (action.kind === 'txn') return [...action.success, ...action.failure].flatMap(listEtcdLeases);
  if (action.kind === 'revoke') return [action.id];
  return action.kind === 'put' && action.lease !== 0n ? [action.lease] : [];
}
