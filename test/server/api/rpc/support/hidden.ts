import { type LeaseId, type Prng, utf8 } from '../../../../../src/base/index.ts';
import { ancestorPaths, type Path, path } from '../../../../../src/core/paths/index.ts';
import { type Command, isDirectory, leaseKey } from '../../../../../src/core/tree/index.ts';
import type { FakeNode } from './fake-node.ts';

const names = ['a', 'b', 'ab', 'c'];
export const oneOf = <T>(rng: Prng, list: readonly T[]): T => list[rng.below(list.length)] as T;

export const randomPath = (rng: Prng): Path =>
  path(Array.from({ length: 1 + rng.below(3) }, () => `/${oneOf(rng, names)}`).join(''));

const parts = [...names, '*', '?', 'a*', '*b', '**'];
export const randomGlob = (rng: Prng): string =>
  Array.from({ length: 1 + rng.below(3) }, () => `/${oneOf(rng, parts)}`).join('');

/** Returns true if no other file or directory conflicts with a file at this path. */
export const isWritablePath = ({ state }: FakeNode, at: Path): boolean =>
  !isDirectory(state, at) && !ancestorPaths(at).some((above) => state.files.has(above));

/**
 * Applies one change that the client may not see. A lease change consumes no revision, and any
 * other consumes one.
 */
export function changeHidden(
  node: FakeNode,
  rng: Prng,
  mayRead: (at: Path) => boolean,
  isLeaseChange: boolean,
): void {
  const by = { name: 'other', address: '' };
  const { state } = node;
  if (isLeaseChange) {
    const grant = {
      kind: 'grant',
      lengthMs: 1000 + rng.below(9),
      window: rng.below(2),
    } as const;
    const nothing: Command = { kind: 'revoke', lease: 0 as LeaseId };
    node.apply(oneOf<Command>(rng, [grant, nothing]), undefined, by);
    return;
  }
  const at = randomPath(rng);
  const body = utf8(String(rng.below(100)));
  const leases = [...Array(state.appliedIndex + 1).keys()].map((id) => id as LeaseId);
  const lease = leases.find((id) => state.leases.get(leaseKey(id))?.owner === 'other');
  const tied = lease === undefined || rng.below(2) === 0 ? {} : { lease };
  if (mayRead(at) || !isWritablePath(node, at)) {
    node.apply({ kind: 'set', path: path('/ctl/seen/x'), body, guard: -1 });
  } else if (state.files.has(at) && rng.below(2) === 0) {
    node.apply({ kind: 'delete', path: at, guard: -1 }, undefined, by);
  } else node.apply({ kind: 'set', path: at, body, guard: -1, ...tied }, undefined, by);
}
