// Converts KV requests to the operations of the state machine.
import { unreachable } from '../../../../base/index.ts';
import {
  type EtcdCompare,
  type EtcdDeleteRange,
  type EtcdOperation,
  type EtcdPut,
  type EtcdTxn,
  emptyEtcdOperation,
} from '../../../../core/tree/index.ts';
import type {
  Compare,
  DeleteRangeRequest,
  PutRequest,
  RangeRequest,
  RequestOp,
  TxnRequest,
} from '../../../../protocol/etcd/index.ts';

const sortOrders = { NONE: 'none', ASCEND: 'ascend', DESCEND: 'descend' } as const;
const sortTargets = {
  KEY: 'key',
  VERSION: 'version',
  CREATE: 'create',
  MOD: 'mod',
  VALUE: 'value',
} as const;
const relations = {
  EQUAL: 'equal',
  GREATER: 'greater',
  LESS: 'less',
  NOT_EQUAL: 'unequal',
} as const;

const none: readonly never[] = [];

export const toRange = (request: RangeRequest): Extract<EtcdOperation, { kind: 'range' }> => ({
  kind: 'range',
  key: request.key,
  rangeEnd: request.rangeEnd,
  limit: request.limit,
  revision: request.revision,
  sortOrder: sortOrders[request.sortOrder],
  sortTarget: sortTargets[request.sortTarget],
  keysOnly: request.keysOnly,
  countOnly: request.countOnly,
  minModRevision: request.minModRevision,
  maxModRevision: request.maxModRevision,
  minCreateRevision: request.minCreateRevision,
  maxCreateRevision: request.maxCreateRevision,
});

export const toPut = ({
  key,
  value,
  lease,
  prevKv,
  ignoreValue,
  ignoreLease,
}: PutRequest): EtcdPut => ({
  kind: 'put',
  key,
  value,
  lease,
  prevKv,
  ignoreValue,
  ignoreLease,
});

export const toDeleteRange = ({ key, rangeEnd, prevKv }: DeleteRangeRequest): EtcdDeleteRange => ({
  kind: 'deleteRange',
  key,
  rangeEnd,
  prevKv,
});

/** Returns the transaction that runs `operation` unconditionally. */
export const toSingleTxn = (operation: EtcdOperation): EtcdTxn => ({
  kind: 'txn',
  compares: none,
  success: [operation],
  failure: none,
});

export const toTxn = ({ compare, success, failure }: TxnRequest): EtcdTxn => ({
  kind: 'txn',
  compares: compare.map(toCompare),
  success: success.map(toOperation),
  failure: failure.map(toOperation),
});

/** Returns true if all operations are ranges that allow stale data. As in etcd, none may be nested. */
export const isSerializable = ({ success, failure }: TxnRequest): boolean =>
  success.every(isSerializableRange) &&
  failure.every(isSerializableRange) &&
  success.length + failure.length > 0;

const isSerializableRange = ({ requestRange }: RequestOp): boolean =>
  requestRange?.serializable === true;

function toOperation(request: RequestOp): EtcdOperation {
  if (request.requestPut !== null) return toPut(request.requestPut);
  if (request.requestRange !== null) return toRange(request.requestRange);
  if (request.requestDeleteRange !== null) return toDeleteRange(request.requestDeleteRange);
  return request.requestTxn === null ? emptyEtcdOperation : toTxn(request.requestTxn);
}

function toCompare(compare: Compare): EtcdCompare {
  const { key, rangeEnd, target } = compare;
  const relation = relations[compare.result];
  switch (target) {
    case 'VERSION':
      return { kind: 'version', key, rangeEnd, relation, operand: compare.version };
    case 'CREATE':
      return { kind: 'create', key, rangeEnd, relation, operand: compare.createRevision };
    case 'MOD':
      return { kind: 'mod', key, rangeEnd, relation, operand: compare.modRevision };
    case 'VALUE':
      return { kind: 'value', key, rangeEnd, relation, operand: compare.value };
    case 'LEASE':
      return { kind: 'lease', key, rangeEnd, relation, operand: compare.lease };
    default:
      return unreachable(target);
  }
}
