import htm from './vendor/htm.js';
import { h } from './vendor/preact.js';

/** Markup as a tagged template. Whatever stands in `${}` becomes text, never markup. */
export const html = htm.bind(h);
