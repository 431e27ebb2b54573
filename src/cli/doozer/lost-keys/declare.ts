import type { Command } from 'commander';
import type { Act } from '../subcommand.ts';

export function addLostKeysCommand(program: Command, act: Act): void {
  program
    .command('lost-keys')
    .summary('list or drop the keys whose values are damaged beyond repair')
    .description(`Makes every member verify its values and repair them from the other members, its log and the backup. Then lists the
values of which no copy was found. Needs the read-write secret.

  doozer lost-keys           lists them
  doozer lost-keys --drop    gives them up, and waits until the members are healthy

--drop writes a key again if a replica still has its value, and deletes it otherwise. It keeps a key that was written in
the meantime. If etcd keys are affected, it also compacts the etcd history up to their deletion, so that etcd clients
reload. It is safe to repeat.

Without --drop, the exit status is 1 if values are lost, and otherwise 2 if a member could not be checked or repaired.
With --json, each line is {"path", "etcdKey", "replacedAt"}, where "replacedAt" is the etcd revision that replaced an old
version. --drop ends with {"deleted", "restored", "compactedAt"}.`)
    .option('--drop', 'delete the keys after listing them')
    .action(
      act(async () => (await import('./lost-keys.ts')).lostKeys, {
        outlivesReader: true,
      }),
    );
}
