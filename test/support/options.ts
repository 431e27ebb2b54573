export { rejectUnknownOptions } from '../../firedrills/support/known-options.ts';

/** Splits a long list of option names at white space. */
export const splitNames = (text: string): string[] => text.trim().split(/\s+/);
