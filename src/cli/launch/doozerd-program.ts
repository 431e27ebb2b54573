// The entry point of the bundle of `doozerd`. launch.ts describes its exports.
import { doozerdCommands } from '../doozerd/commands.ts';

export { runDoozerd as run } from '../doozerd/main.ts';

export const nameCommand = ([first]: readonly string[]): string =>
  ['copier', 'as-etcd', ...doozerdCommands.map(({ name }) => name)].find(
    (name) => name === first,
  ) ?? 'node';
