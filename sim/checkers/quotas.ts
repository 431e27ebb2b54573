import { bodyLength, type TreeState } from '../../src/core/tree/index.ts';
import { Violation } from '../witness.ts';
import type { Counts } from './counts.ts';
import {
  type FileSize,
  listQuotas,
  measureQuota,
  type NaiveQuota,
  parseQuotaFile,
} from './naive/quotas.ts';
import type { NaiveTree } from './naive/tree.ts';

const formatQuotas = (quotas: readonly NaiveQuota[]): string =>
  quotas
    .map(
      ({ path, files, filesMax, bytes, bytesMax }) =>
        `${path} ${files}/${filesMax} files ${bytes}/${bytesMax} bytes`,
    )
    .sort()
    .join(', ');

function compare(node: string, revision: number, held: string, expected: string): void {
  if (held === expected) return;
  throw new Violation(
    'quota',
    `${node} at revision ${revision} has the quotas [${held}], not [${expected}]`,
  );
}

/** Checks the rule `quota`: in every state of every node, the quotas and their usage are those of the model. */
export class QuotaChecker {
  /** The first node that had each revision, and its quotas. */
  readonly #seenByRevision = new Map<number, { readonly node: string; readonly held: string }>();

  onState(node: string, { quotas, revision }: TreeState): void {
    const held = formatQuotas(quotas.list());
    const first = this.#seenByRevision.get(revision);
    if (first === undefined) this.#seenByRevision.set(revision, { node, held });
    else compare(node, revision, held, first.held);
  }

  check(tree: NaiveTree, counts: Counts): void {
    for (const [revision, { node, held }] of this.#seenByRevision) {
      const expected = listQuotas(tree, revision);
      counts.quotaUsages += expected.length;
      compare(node, revision, held, formatQuotas(expected));
    }
  }
}

/** Checks the rule `quota` against the state's own files, for a restored cluster, which has no model. */
export function recountQuotas(node: string, { files, quotas, revision }: TreeState): void {
  const entries = [...files.entries()];
  const sizes = entries.map(([path, file]): FileSize => [path, bodyLength(file)]);
  const expected = entries
    .flatMap(([path, file]) => parseQuotaFile(path, file))
    .map((quota) => measureQuota(quota, sizes));
  compare(node, revision, formatQuotas(quotas.list()), formatQuotas(expected));
}
