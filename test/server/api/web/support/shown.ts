import type { Model } from '../../../../../src/web/model.ts';

/** Opens a list in a page's model by its name in the stream. */
export function openList(model: Model, list: string): void {
  const text = list.slice(1);
  model.openList(
    list.startsWith('d') ? { kind: 'directory', path: text } : { kind: 'filter', text },
  );
}

/** Returns the sorted names in a list, excluding deleted ones that are still fading out. */
export const namesShown = (model: Model, list: string): string[] =>
  [...(model.open.get(list)?.lines ?? [])]
    .filter(([, { goneAtMs }]) => goneAtMs === null)
    .map(([name]) => name)
    .sort();
