import { limits } from '../../../../base/index.ts';
import type { Command, EtcdAction, EtcdOperation, Operation } from '../../../../core/tree/index.ts';
import { estimates } from '../memory/estimates.ts';

type Part = Command | Operation | EtcdAction | EtcdOperation;

function listBranches(part: Part): readonly (readonly Part[])[] | null {
  if (part.kind === 'transaction') return [part.ifTrue, part.ifFalse];
  if (part.kind === 'txn') return [part.success, part.failure];
  return part.kind === 'etcd' ? [[part.action]] : null;
}

const sum = (parts: readonly Part[], measure: (part: Part) => number): number =>
  parts.reduce((total, part) => total + measure(part), 0);

/** Returns the writes of a command. A transaction has those of its longer branch, since each takes history. */
function countWrites(part: Part): number {
  const branches = listBranches(part);
  if (branches === null) return part.kind === 'get' || part.kind === 'range' ? 0 : 1;
  return Math.max(...branches.map((branch) => sum(branch, countWrites)));
}

function countBytes(part: object): number {
  let bytes = 0;
  for (const field of Object.values(part)) {
    if (typeof field === 'string' || field instanceof Uint8Array) bytes += field.length;
    else if (typeof field === 'object' && field !== null) bytes += countBytes(field);
  }
  return bytes;
}

/** Returns how many writes a command counts as. Without its size, the rate would not bound disk and network traffic. */
export const weighWrite = (command: Command): number =>
  Math.max(1, countWrites(command), Math.ceil(countBytes(command) / limits.accountWriteUnitBytes));

/** Returns the memory that the request of a command holds. */
export const estimateWrite = (command: Command): number =>
  estimates.request + estimates.writtenByte * countBytes(command);
