// The reference model of one step of `deleteTree`, written from the protocol reference.
import { limits, type Revision } from '../../../src/base/index.ts';
import { comparePaths, type Path } from '../../../src/core/paths/index.ts';
import type { Command, Reply } from '../../../src/core/tree/index.ts';
import type { NaiveTree } from './tree.ts';

const isInControl = (path: string): boolean => `${path}/`.startsWith('/ctl/');

/** Returns `null` if the command must be rejected. */
export function deleteTree(
  tree: NaiveTree,
  { path, from, upTo, limit, isCheck }: Extract<Command, { kind: 'deleteTree' }>,
): Reply | null {
  if (isInControl(path)) return null;
  const files = tree
    .walk(path === '/' ? '/**' : `${path}/**`)
    .filter(([at]) => !isInControl(at) && (from === null || comparePaths(at, from) >= 0));
  const filesMax = Math.min(limit || 1, limits.deleteTreeStepFilesMax);
  const kept: Path[] = [];
  let [count, passed, bytes] = [0, 0, 0];
  for (const [at, { body, changed }] of files) {
    const isSmall = from === null && count + passed < limits.transactionOperationsMax;
    if (count + passed / 8 >= filesMax || (bytes >= limits.deleteTreeStepBytes && !isSmall)) break;
    if (changed > (upTo ?? changed)) kept.push(at);
    bytes += at.length;
    if (isCheck || kept.at(-1) === at) {
      passed++;
    } else {
      tree.delete(at);
      count++;
      bytes += body.length;
    }
  }
  const revision = tree.revision as Revision;
  const [firstKept, next] = [kept[0] ?? null, files[count + passed]?.[0] ?? null];
  return { kind: 'deleted', revision, count, kept: kept.length, firstKept, next };
}
