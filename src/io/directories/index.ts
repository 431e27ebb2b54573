// `createDirectories`, a replacement for the `recursive` option of `mkdir`. That option retries
// forever where creating a directory fails with ENOENT although its parent exists, as in /proc.
export { createDirectories } from './create.ts';
