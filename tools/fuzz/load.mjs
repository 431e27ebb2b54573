/** Imports a file of the source, which may be inside a module. */
export const load = (path) => import(new URL(`../../src/${path}.ts`, import.meta.url).href);
