import { truncateForMessage, utf8 } from '../../base/index.ts';
import { formatInstance, type InstanceState, parseInstance } from './instance.ts';
import type { ListedInstance } from './table.ts';

/**
 * Converts a listed instance to JSON. `instance` has the same form as its file, without default
 * values.
 */
export const listedToJson = ({
  id,
  instance,
  isGone,
  sinceMs,
  trouble,
  weight,
  weightError,
}: ListedInstance) => ({
  id,
  instance: instance === null ? null : (JSON.parse(formatInstance(instance)) as unknown),
  weight,
  ...(weightError !== undefined && { weightError }),
  sinceMs,
  trouble,
  gone: isGone,
});

/** The inverse of `listedToJson`. An invalid instance becomes `null`. */
export function listedFromJson(json: ReturnType<typeof listedToJson>): ListedInstance {
  const { gone, id, instance: encoded, sinceMs, trouble, weight, weightError } = json;
  const instance = parseInstance(utf8(JSON.stringify(encoded)));
  return {
    id,
    instance: typeof instance === 'string' ? null : instance,
    weight,
    ...(weightError !== undefined && { weightError }),
    sinceMs,
    trouble,
    isGone: gone,
  };
}

/**
 * The display state of an instance. `out` means that an operator set its weight to 0, and `ignored`
 * that its file is invalid. `gone` means that its file was deleted without draining, so it is used
 * only while there are no other instances.
 */
export type ListedState = InstanceState | 'out' | 'ignored' | 'gone';

export function listedState({ instance, isGone, trouble, weight }: ListedInstance): ListedState {
  if (isGone) return 'gone';
  if (instance === null || trouble !== null) return 'ignored';
  return weight === 0 ? 'out' : instance.state;
}

/** Returns true if an instance in this state keeps requests from all instances at its address. */
export const excludesAddress = (state: ListedState): boolean =>
  state === 'out' || state === 'draining';

/** Returns an instance's problems, or an empty string. `excludesAddress` selects `excludedAddresses`. */
export function explainInstance(
  listed: ListedInstance,
  excludedAddresses: ReadonlySet<string>,
): string {
  const { instance, trouble, weightError } = listed;
  const isShadowed =
    ['passing', 'failing'].includes(listedState(listed)) &&
    excludedAddresses.has(instance?.address ?? '');
  const shadow = isShadowed && 'gets no requests: another instance drains this address';
  const taken = instance?.portTaken === true && 'another program has its port';
  return trouble ?? [shadow, taken, instance?.reason, weightError].filter(Boolean).join('; ');
}

/** Returns why a route with this tag has no passing instance in rotation, or `null` if it has one. */
export function explainUnserved(all: readonly ListedInstance[], tag: string | null): string | null {
  if (all.length === 0) return 'no instance is registered';
  const tagged = all.filter(({ instance }) => tag === null || instance?.tags.includes(tag));
  if (tagged.length === 0) {
    const tags = [...new Set(all.flatMap(({ instance }) => instance?.tags ?? []))];
    const others = truncateForMessage(tags.sort().join(', ')) || 'none';
    return `no instance has the tag "${truncateForMessage(tag ?? '')}" (registered tags: ${others})`;
  }
  const excluded = new Set(
    all.filter((one) => excludesAddress(listedState(one))).map(({ instance }) => instance?.address),
  );
  const reasons = tagged.map((listed) => {
    const { id, instance, trouble } = listed;
    const state = listedState(listed);
    if (trouble !== null) return `${id} is ignored: ${trouble}`;
    if (state === 'out') return `${id} has a weight of 0`;
    if (instance?.portTaken) return `another program has the port of ${id}`;
    if (state !== 'passing') return `${id} is ${state}`;
    return excluded.has(instance?.address) ? `another instance drains the address of ${id}` : null;
  });
  if (reasons.includes(null)) return null;
  return (
    reasons.slice(0, 3).join('; ') + (reasons.length > 3 ? `; and ${reasons.length - 3} more` : '')
  );
}
