import { utf8 } from '../../base/index.ts';
import { type InstanceState, instanceText, parseInstance } from './instance.ts';
import type { ListedInstance } from './table.ts';

/** An instance as JSON tells it: `instance` is as in its file, and what is as usual is left out of that. */
export const listedJson = ({
  id,
  instance,
  isGone,
  sinceMs,
  trouble,
  weight,
  weightTrouble,
}: ListedInstance) => ({
  id,
  instance: instance === null ? null : (JSON.parse(instanceText(instance)) as unknown),
  weight,
  ...(weightTrouble !== undefined && { weightTrouble }),
  sinceMs,
  trouble,
  gone: isGone,
});

/** The other way; what cannot be read is `null`. */
export function readListed(json: ReturnType<typeof listedJson>): ListedInstance {
  const { gone, id, instance: its, sinceMs, trouble, weight, weightTrouble } = json;
  const instance = parseInstance(utf8(JSON.stringify(its)));
  return {
    id,
    instance: typeof instance === 'string' ? null : instance,
    weight,
    ...(weightTrouble !== undefined && { weightTrouble }),
    sinceMs,
    trouble,
    isGone: gone,
  };
}

/**
 * How an instance is, in a word. `out`: people took it out. `ignored`: its file does not count. `gone`: it went without a
 * word, and answers while nobody else does.
 */
export type ListedState = InstanceState | 'out' | 'ignored' | 'gone';

export function listedState({ instance, isGone, trouble, weight }: ListedInstance): ListedState {
  if (isGone) return 'gone';
  if (instance === null || trouble !== null) return 'ignored';
  return weight === 0 ? 'out' : instance.state;
}
