/** The bundle of `src/web`. The build makes this URL relative to the bundles. */
export const uiDirectory: URL = new URL('../../../../dist/lib/ui/', import.meta.url);
