import { limits } from '../../../../base/index.ts';
import { etcdKeyToPath } from '../../../../core/paths/index.ts';
import type {
  LostValue,
  LostValuesPage,
  LostValuesQuery,
} from '../../../../protocol/native/index.ts';
import type { NodeHandle } from '../../../node/index.ts';

export function readLostValues(
  node: NodeHandle,
  { recheck, from }: LostValuesQuery,
): LostValuesPage {
  if (recheck !== 'none') node.valueRepair.recheck(recheck);
  const { lost } = node.valueRepair;
  const { isBusy, isRepairing, blocksLog, pending } = node.status().valueDamage;
  const values: LostValue[] = [];
  let bytes = 0;
  for (const { isEtcd, name, file, replacedAt = null } of lost.slice(
    from,
    from + limits.pageEntriesMax,
  )) {
    const path = isEtcd ? etcdKeyToPath(name) : name;
    values.push({ path, changed: replacedAt === null ? file.changed : 0, replacedAt });
    bytes += path.length;
    if (bytes >= limits.batchBytesMax) break;
  }
  return { isBusy, isRepairing, blocksLog, pending, total: lost.length, values };
}
