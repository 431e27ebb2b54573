import { access } from './commands/access.ts';
import { backup } from './commands/backup.ts';
import { clients } from './commands/clients.ts';
import { completion } from './commands/completion.ts';
import { demote } from './commands/demote.ts';
import { elect } from './commands/elect.ts';
import { find } from './commands/find.ts';
import { finishUpgrade } from './commands/finish-upgrade.ts';
import { gateway } from './commands/gateway.ts';
import { help } from './commands/help.ts';
import { history } from './commands/history.ts';
import { keys } from './commands/keys.ts';
import { kick } from './commands/kick.ts';
import { lease } from './commands/lease.ts';
import { lock } from './commands/lock.ts';
import { locks } from './commands/locks.ts';
import { logLevel } from './commands/log-level.ts';
import { members } from './commands/members.ts';
import { promote } from './commands/promote.ts';
import { get, rev, self, stat } from './commands/read.ts';
import { register } from './commands/register.ts';
import { route } from './commands/route.ts';
import { run } from './commands/run.ts';
import { services } from './commands/services.ts';
import { clusterStatus } from './commands/status.ts';
import { transfer } from './commands/transfer.ts';
import { txn } from './commands/txn.ts';
import { wait } from './commands/wait.ts';
import { watch } from './commands/watch.ts';
import { add, del, nop, set, touch } from './commands/write.ts';
import { createFlagTable } from './doozer-help.ts';
import type { Subcommand } from './subcommand.ts';

/** All subcommands of `doozer`, in the order of the help. */
export const verbs: readonly Subcommand[] = [
  access,
  add,
  backup,
  clients,
  completion,
  del,
  demote,
  elect,
  find,
  finishUpgrade,
  gateway,
  get,
  help,
  history,
  keys,
  kick,
  lease,
  lock,
  locks,
  logLevel,
  members,
  nop,
  promote,
  register,
  rev,
  route,
  run,
  self,
  services,
  set,
  stat,
  clusterStatus,
  touch,
  transfer,
  txn,
  wait,
  watch,
];

export const doozerFlagTable = createFlagTable(verbs);
