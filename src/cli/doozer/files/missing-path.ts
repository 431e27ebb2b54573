import { adviseOnEtcdNamesakes } from '../../../client/index.ts';
import type { CommandContext } from '../subcommand.ts';

type Context = Pick<CommandContext, 'connect' | 'printNotice'>;

/** Advice is not worth a long wait. */
const lookupTimeoutMs = 1000;

/** Returns text for the end of a message about the missing `path`, if etcd keys have its name. */
export async function adviseOnMissingPath({ connect }: Context, path: string): Promise<string> {
  const client = await connect();
  const options = { local: true, timeoutMs: lookupTimeoutMs };
  return adviseOnEtcdNamesakes(path, async (other) => (await client.stat(other, options)) !== null);
}

export const describeMissingPath = async (context: Context, path: string): Promise<string> =>
  `doozer: ${path}: no such file or directory${await adviseOnMissingPath(context, path)}`;

/**
 * For a command that accepts a missing path: warns if there is nothing at `pattern`, or at the
 * directory of that glob, but etcd keys have its name.
 */
export async function warnIfEtcdKey(context: Context, pattern: string): Promise<void> {
  const path = pattern.replace(/\/?\*.*|\/$/s, '');
  const advice = await adviseOnMissingPath(context, path);
  if (advice === '') return;
  const client = await context.connect();
  const options = { local: true, timeoutMs: lookupTimeoutMs };
  if (path.startsWith('/') && (await client.stat(path, options).catch(() => null)) !== null) return;
  context.printNotice(`doozer: warning: ${path} does not exist${advice}`);
}
