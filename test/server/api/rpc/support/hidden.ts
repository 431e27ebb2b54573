import { type LeaseId, type Prng, utf8 } from '../../../../../src/base/index.ts';
import { ancestorsOf, type Path, path } from '../../../../../src/core/paths/index.ts';
import { type Command, isDirectory, leaseKey } from '../../../../../src/core/tree/index.ts';
import type { FakeNode } from './fake-node.ts';

const names = ['a', 'b', 'ab', 'c'];
export const oneOf = <T>(chance: Prng, list: readonly T[]): T =>
  list[chance.below(list.length)] as T;

export const somePath = (chance: Prng): Path =>
  path(Array.from({ length: 1 + chance.below(3) }, () => `/${oneOf(chance, names)}`).join(''));

const parts = [...names, '*', '?', 'a*', '*b', '**'];
export const someGlob = (chance: Prng): string =>
  Array.from({ length: 1 + chance.below(3) }, () => `/${oneOf(chance, parts)}`).join('');

/** Returns true if no other file or directory conflicts with a file at this path. */
export const hasRoomAt = ({ state }: FakeNode, at: Path): boolean =>
  !isDirectory(state, at) && !ancestorsOf(at).some((above) => state.files.has(above));

/**
 * Applies one change that the client may not see. A lease change consumes no revision, and any
 * other consumes one.
 */
export function changeHidden(
  node: FakeNode,
  chance: Prng,
  mayRead: (at: Path) => boolean,
  ofLeases: boolean,
): void {
  const by = { name: 'other', address: '' };
  const { state } = node;
  if (ofLeases) {
    const grant = {
      kind: 'grant',
      lengthMs: 1000 + chance.below(9),
      window: chance.below(2),
    } as const;
    const nothing: Command = { kind: 'revoke', lease: 0 as LeaseId };
    node.apply(oneOf<Command>(chance, [grant, nothing]), undefined, by);
    return;
  }
  const at = somePath(chance);
  const body = utf8(String(chance.below(100)));
  const leases = [...Array(state.appliedIndex + 1).keys()].map((id) => id as LeaseId);
  const lease = leases.find((id) => state.leases.get(leaseKey(id))?.owner === 'other');
  const tied = lease === undefined || chance.below(2) === 0 ? {} : { lease };
  if (mayRead(at) || !hasRoomAt(node, at)) {
    node.apply({ kind: 'set', path: path('/ctl/seen/x'), body, guard: -1 });
  } else if (state.files.has(at) && chance.below(2) === 0) {
    node.apply({ kind: 'delete', path: at, guard: -1 }, undefined, by);
  } else node.apply({ kind: 'set', path: at, body, guard: -1, ...tied }, undefined, by);
}
