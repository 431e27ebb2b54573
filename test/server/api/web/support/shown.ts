const file = new URL('../../../../../src/server/api/web/ui/model.js', import.meta.url).href;

/** The page's own model, as browsers get it. */
export async function newModel() {
  const { Model } = await import(file);
  return new Model();
}

export type PageModel = Awaited<ReturnType<typeof newModel>>;

/** The names that a page shows in a list and that are not about to go, in order. */
export const namesShown = (model: PageModel, list: string): string[] =>
  [...(model.open.get(list)?.lines ?? [])]
    .filter(([, { goneAtMs }]) => goneAtMs === null)
    .map(([name]) => name)
    .sort();
