export { rejectUnknownOptions } from '../../firedrills/support/known-options.ts';
