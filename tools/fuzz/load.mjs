/** Imports a built module by its path below `src/`, without the extension. */
export const load = (path) => import(new URL(`../../src/${path}.ts`, import.meta.url).href);
