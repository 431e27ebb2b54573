import { access } from './commands/access.ts';
import { backup } from './commands/backup.ts';
import { clients } from './commands/cluster/clients.ts';
import { demote } from './commands/cluster/demote.ts';
import { finishUpgrade } from './commands/cluster/finish-upgrade.ts';
import { kick } from './commands/cluster/kick.ts';
import { logLevel } from './commands/cluster/log-level.ts';
import { lostKeys } from './commands/cluster/lost-keys.ts';
import { members } from './commands/cluster/members.ts';
import { promote } from './commands/cluster/promote.ts';
import { quota } from './commands/cluster/quota.ts';
import { clusterStatus } from './commands/cluster/status.ts';
import { transfer } from './commands/cluster/transfer.ts';
import { completion } from './commands/completion.ts';
import { config } from './commands/config.ts';
import { cp, mv } from './commands/copy.ts';
import { du } from './commands/du.ts';
import { edit } from './commands/edit.ts';
import { elect } from './commands/elect.ts';
import { etcd } from './commands/etcd.ts';
import { exportTree } from './commands/export.ts';
import { find } from './commands/find.ts';
import { gateway } from './commands/gateway.ts';
import { help } from './commands/help.ts';
import { history } from './commands/history.ts';
import { importTree } from './commands/import.ts';
import { keys } from './commands/keys.ts';
import { lease } from './commands/lease.ts';
import { lock } from './commands/lock.ts';
import { locks } from './commands/locks.ts';
import { ls, tree } from './commands/ls.ts';
import { put } from './commands/put.ts';
import { cat, get, rev, self, stat } from './commands/read.ts';
import { register } from './commands/register.ts';
import { rm } from './commands/rm.ts';
import { route } from './commands/route.ts';
import { run } from './commands/run.ts';
import { services } from './commands/services.ts';
import { txn } from './commands/txn.ts';
import { undo } from './commands/undo.ts';
import { wait } from './commands/wait.ts';
import { watch } from './commands/watch.ts';
import { add, del, nop, set, touch } from './commands/write.ts';
import { init } from './init/command.ts';
import type { CommandGroup, Subcommand } from './subcommand.ts';

/** The subcommands of `doozer`, grouped by task, in the order of the help. */
export const commandGroups: readonly CommandGroup[] = [
  {
    title: 'Main commands',
    commands: [put, cat, ls, rm, watch, config, lock, history, undo, clusterStatus, members],
  },
  {
    title: 'Read and write files',
    commands: [tree, cp, mv, edit, get, stat, find, touch, txn, wait, rev],
  },
  { title: 'Coordinate programs', commands: [locks, elect, lease, keys] },
  { title: 'Run and find services', commands: [run, register, services, route, gateway] },
  { title: 'Inspect the cluster', commands: [clients, du, logLevel, self] },
  {
    title: 'Change the cluster',
    commands: [init, access, quota, promote, demote, kick, transfer, finishUpgrade, lostKeys],
  },
  { title: 'Move and recover data', commands: [exportTree, importTree, backup, etcd] },
  { title: 'Write with a revision as an argument', commands: [add, set, del, nop] },
  { title: 'Get help', commands: [help, completion] },
];

export const allSubcommands: readonly Subcommand[] = commandGroups.flatMap(
  ({ commands }) => commands,
);

/** The commands that inspect or repair a cluster, and so must work on a node at its connection limit. */
export const operatorCommands: ReadonlySet<Subcommand> = new Set([
  clusterStatus,
  members,
  clients,
  logLevel,
  access,
  promote,
  demote,
  kick,
  transfer,
]);
