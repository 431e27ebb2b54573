// The entry point of the copier's bundle. launch.ts describes its exports.

export { runCopierCommand as run } from '../doozerd/copier.ts';

export const nameCommand = (): string => 'copier';
