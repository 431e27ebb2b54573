// Starts one PostgreSQL server on loopback, with its default durability.
import { chownSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { freeAddresses, poll } from '../../lib/rig.mjs';
import { createScratchDirectory, remove, runForOutput, start } from '../processes.mjs';
import { killOnFailure } from './cluster.mjs';

/** PostgreSQL refuses to run as root. */
const nobody = 65_534;
const isRoot = process.getuid?.() === 0;
const asOwner = isRoot
  ? ['setpriv', `--reuid=${nobody}`, `--regid=${nobody}`, '--clear-groups']
  : [];

/** `initdb` and `pg_isready` must be beside `program`. */
export async function startPostgres({ program }) {
  const addresses = await freeAddresses(1);
  const [host, port] = addresses[0].split(':');
  const folder = createScratchDirectory();
  if (isRoot) chownSync(folder, nobody, nobody);
  const data = join(folder, 'data');
  const toCommand = (name, ...args) => {
    const [command, ...words] = [...asOwner, join(dirname(program), name), ...args];
    return [command, words];
  };
  const initdb = toCommand('initdb', '-D', data, '-U', 'bench', '-A', 'trust', '--no-sync');
  await runForOutput(...initdb, { cwd: folder });
  const server = start(...toCommand('postgres', '-D', data, '-h', host, '-p', port, '-k', data), {
    ...{ cwd: folder, log: join(folder, 'postgres.log') },
  });
  const isReady = () =>
    runForOutput(...toCommand('pg_isready', '-h', host, '-p', port)).catch(() => false);
  await killOnFailure([server], () => poll('PostgreSQL to start', isReady));
  const end = () => server.kill().then(() => remove(folder));
  return { system: 'postgres', addresses, pids: () => [server.pid], end };
}
