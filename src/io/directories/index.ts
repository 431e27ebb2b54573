// Creates directories, replaces their files atomically, decides who owns new entries, and lists the
// directories for temporary files.
//
// `createDirectories` replaces the `recursive` option of `mkdir`. That option retries forever where
// creating a directory fails with ENOENT although its parent exists, as in /proc. `inheritOwner` and
// `findOtherOwner` keep a service's directory usable when another user writes to it.
// `readFully` and `writeFully` continue after a system call that transfers only some of the bytes.
export { createDirectories } from './create.ts';
export { describeOtherOwner, findOtherOwner, inheritOwner } from './owner.ts';
export { hasPermissionModel } from './permission.ts';
export { makePrivate, makeTreePrivate } from './private.ts';
export { replaceFile, replaceFileSync } from './replace.ts';
export { listTemporaryDirectories } from './temporary.ts';
export { readFully, readHandleFully, writeFully } from './transfer.ts';
