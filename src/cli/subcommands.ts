import type { CommandGroup, Subcommand } from './subcommand.ts';

/**
 * The subcommands of `doozer`, grouped by task, in the order of the help. Each is loaded on demand,
 * because evaluating the others would take longer than a short command does.
 */
const loadersByTitle: Record<string, Record<string, () => Promise<Subcommand>>> = {
  'Main commands': {
    put: async () => (await import('./commands/put.ts')).put,
    cat: async () => (await import('./commands/read.ts')).cat,
    ls: async () => (await import('./commands/ls.ts')).ls,
    rm: async () => (await import('./commands/rm.ts')).rm,
    watch: async () => (await import('./commands/watch.ts')).watch,
    config: async () => (await import('./commands/config.ts')).config,
    lock: async () => (await import('./commands/lock.ts')).lock,
    history: async () => (await import('./commands/history.ts')).history,
    undo: async () => (await import('./commands/undo.ts')).undo,
    status: async () => (await import('./commands/cluster/status.ts')).clusterStatus,
    members: async () => (await import('./commands/cluster/members.ts')).members,
  },
  'Read and write files': {
    tree: async () => (await import('./commands/ls.ts')).tree,
    cp: async () => (await import('./commands/copy.ts')).cp,
    mv: async () => (await import('./commands/copy.ts')).mv,
    edit: async () => (await import('./commands/edit.ts')).edit,
    get: async () => (await import('./commands/read.ts')).get,
    stat: async () => (await import('./commands/read.ts')).stat,
    find: async () => (await import('./commands/find.ts')).find,
    touch: async () => (await import('./commands/write.ts')).touch,
    txn: async () => (await import('./commands/txn.ts')).txn,
    wait: async () => (await import('./commands/wait.ts')).wait,
    rev: async () => (await import('./commands/read.ts')).rev,
  },
  'Coordinate programs': {
    locks: async () => (await import('./commands/locks.ts')).locks,
    elect: async () => (await import('./commands/elect.ts')).elect,
    lease: async () => (await import('./commands/lease.ts')).lease,
    keys: async () => (await import('./commands/keys.ts')).keys,
  },
  'Run and find services': {
    run: async () => (await import('./commands/run.ts')).run,
    register: async () => (await import('./commands/register.ts')).register,
    services: async () => (await import('./commands/services.ts')).services,
    route: async () => (await import('./commands/route.ts')).route,
    gateway: async () => (await import('./commands/gateway.ts')).gateway,
  },
  'Inspect the cluster': {
    clients: async () => (await import('./commands/cluster/clients.ts')).clients,
    du: async () => (await import('./commands/du.ts')).du,
    'log-level': async () => (await import('./commands/cluster/log-level.ts')).logLevel,
    self: async () => (await import('./commands/read.ts')).self,
  },
  'Change the cluster': {
    init: async () => (await import('./init/command.ts')).init,
    access: async () => (await import('./commands/access.ts')).access,
    quota: async () => (await import('./commands/cluster/quota.ts')).quota,
    promote: async () => (await import('./commands/cluster/promote.ts')).promote,
    demote: async () => (await import('./commands/cluster/demote.ts')).demote,
    kick: async () => (await import('./commands/cluster/kick.ts')).kick,
    transfer: async () => (await import('./commands/cluster/transfer.ts')).transfer,
    'finish-upgrade': async () =>
      (await import('./commands/cluster/finish-upgrade.ts')).finishUpgrade,
    'lost-keys': async () => (await import('./commands/cluster/lost-keys.ts')).lostKeys,
  },
  'Move and recover data': {
    export: async () => (await import('./commands/export.ts')).exportTree,
    import: async () => (await import('./commands/import.ts')).importTree,
    backup: async () => (await import('./commands/backup.ts')).backup,
    etcd: async () => (await import('./commands/etcd.ts')).etcd,
  },
  'Write with a revision as an argument': {
    add: async () => (await import('./commands/write.ts')).add,
    set: async () => (await import('./commands/write.ts')).set,
    del: async () => (await import('./commands/write.ts')).del,
    nop: async () => (await import('./commands/write.ts')).nop,
  },
  'Get help': {
    help: async () => (await import('./commands/help.ts')).help,
    completion: async () => (await import('./commands/completion.ts')).completion,
  },
};

export const subcommandLoaders: ReadonlyMap<string, () => Promise<Subcommand>> = new Map(
  Object.values(loadersByTitle).flatMap((loaders) => Object.entries(loaders)),
);

export const loadCommandGroups = (): Promise<CommandGroup[]> =>
  Promise.all(
    Object.entries(loadersByTitle).map(async ([title, loaders]) => ({
      title,
      commands: await Promise.all(Object.values(loaders).map((load) => load())),
    })),
  );

export const loadAllSubcommands = async (): Promise<Subcommand[]> =>
  (await loadCommandGroups()).flatMap(({ commands }) => commands);
