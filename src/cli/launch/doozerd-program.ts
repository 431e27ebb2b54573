// The entry point of the bundle of `doozerd`. launch.ts describes its exports.

export { runDoozerd as run } from '../doozerd/main.ts';

export const nameCommand = ([first]: readonly string[]): string =>
  ['as-etcd', 'check', 'read', 'new-epoch', 'restore'].find((name) => name === first) ?? 'node';
