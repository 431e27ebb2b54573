import htm from './vendor/htm.js';
import { h } from './vendor/preact.js';

/** A tagged template for markup. Interpolated strings become text, never markup. */
export const html = htm.bind(h);
