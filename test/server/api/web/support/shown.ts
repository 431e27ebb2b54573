const file = new URL('../../../../../src/server/api/web/ui/model.js', import.meta.url).href;

/** Creates the model of the web view from the module that browsers load. */
export async function newModel() {
  const { Model } = await import(file);
  return new Model();
}

export type PageModel = Awaited<ReturnType<typeof newModel>>;

/** Returns the sorted names in a list, excluding deleted ones that are still fading out. */
export const namesShown = (model: PageModel, list: string): string[] =>
  [...(model.open.get(list)?.lines ?? [])]
    .filter(([, { goneAtMs }]) => goneAtMs === null)
    .map(([name]) => name)
    .sort();
