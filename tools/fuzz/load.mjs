/** Imports a built module by its path below `src/`, without the extension. */
export const load = (path) => import(new URL(`../../dist/src/${path}.js`, import.meta.url).href);
