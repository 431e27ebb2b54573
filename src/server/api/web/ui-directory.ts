/** The directory of the browser code. The build copies it next to this module and next to the bundle. */
export const uiDirectory: URL = new URL('./ui/', import.meta.url);
