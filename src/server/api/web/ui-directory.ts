/** The bundle of `src/web`. The build writes it next to this module and next to the bundle. */
export const uiDirectory: URL = new URL('./ui/', import.meta.url);
