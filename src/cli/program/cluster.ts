import type { Command } from 'commander';
import { limits } from '../../base/index.ts';
import type { Act } from '../subcommand.ts';
import { addAccessCommand } from './access.ts';
import { formatExamples, nodeHelp } from './help-texts.ts';
import { memberTimeoutOption } from './shared-options.ts';
import { collect, parseWholeOption } from './value-parsers.ts';

export function addClusterCommands(program: Command, act: Act): void {
  program.commandsGroup('Inspect the cluster:');

  program
    .command('clients [address]')
    .summary('list or close client connections')
    .description(`Lists the clients of all members and replicas, one line per address and program, starting with the address that has the
most connections. With <address>, lists each connection from that address, busiest first. Requests are counted for one
second.

  doozer clients                          lists all clients
  doozer clients 10.0.0.7                 lists each connection from that address
  doozer clients --close 10.0.0.7:41234    closes one connection
  doozer clients --close 10.0.0.7          closes all connections from that address, except this command's

A running program may reconnect; "doozerd --clients-per-ip" limits its connections. Needs the read-write secret.

  WAITS     pending waits and watches
  UNSENT    bytes queued for the client to read
  SECRET    the secret that it used: operator, or a name from "doozer access"
  PROTOCOL  native, doozer (the legacy protocol), http, web (the web view), etcd (gRPC), etcd-json,
            or - if it has sent nothing yet
  PROGRAM   the name that the client reports, set by the "client" option of connect()

Exit status 1 if there is no connection from <address>, 2 if a node did not respond.

With --json, each line is {"address", "port", "node", "protocol", "program", "name", "openMs", "requests",
"requestsPerSecond", "waits", "unsentBytes"}. Without <address>, "connections" and "nodes" replace "port", "node" and
"requests".`)
    .option('--close', 'close the connections instead of listing them')
    .action(
      act(async () => (await import('../commands/cluster/clients.ts')).clients, {
        isForOperators: true,
      }),
    );

  program
    .command('du [path]')
    .summary('show which files and directories use the quota')
    .description(`Prints how much space <path> (default /) and each of its entries use, largest first. A directory includes everything
below it, and its name ends with a slash. Only files that you may read are counted. The keys of the etcd API are below
/etcd. Their history has its own limit and is not counted; see "doozer etcd history-limit".

  SIZE    the bytes that count towards the quota: values, paths and a fixed overhead per file
  QUOTA   that size as a share of the disk quota, or of the memory quota if there is none
  VALUES  the size of the values alone

Large values count mostly towards the disk quota. If the memory quota is the fuller one and at least half full, the
entries are sorted by their use of memory. With --memory they always are, and MEMORY and its QUOTA replace SIZE and its QUOTA.

The last lines show the use of each quota at, above or below <path> (see "doozer quota"), with a warning from 80 %.

The node does the counting, in pages that each read the latest state. Exit status 1 if <path> does not exist.

With --json, each line is {"path", "kind", "bytes", "valueBytes", "files", "memoryBytes"}, where "kind" is "file" or
"directory". A directory with a quota also has "quota", as "doozer quota --json" prints it.`)
    .option(
      '-d, --depth <count>',
      'list this many levels below <path>; 0 prints only the total (default 1)',
      parseWholeOption,
    )
    .option('--memory', 'show and sort by the use of the memory quota')
    .addHelpText(
      'after',
      formatExamples([
        'doozer du',
        'doozer du --memory /etcd/registry',
        'doozer du --depth 3 | head',
      ]),
    )
    .action(act(async () => (await import('../commands/du.ts')).du));

  program
    .command('log-level [level] [node]')
    .summary("print or change a node's log level")
    .description(`Sets a node's log level to error, info (the default) or debug, until it is changed again or the node restarts. Without
<level>, prints the current level. <node> is an id, an id prefix, an address, or "all"; the default is the connected node.
On the node's machine, SIGUSR2 toggles debug logging. Exit status 2 if a node did not respond.

Prints the id, address and level of each node. With --json: {"node": ID, "address": ADDRESS, "level": LEVEL}.`)

    .addHelpText('after', formatExamples(['doozer log-level debug']))
    .action(
      act(async () => (await import('../commands/cluster/log-level.ts')).logLevel, {
        isForOperators: true,
      }),
    );

  program
    .command('self')
    .summary('print the id of the connected node')
    .description(`Prints the id of the node that this command is connected to, without a newline.
With --json: {"node": ID}.`)

    .action(act(async () => (await import('../commands/read.ts')).self));

  program.commandsGroup('Change the cluster:');

  program
    .command('init <name>')
    .usage('[options] NAME --seed A,B,C --backup STORE')
    .summary('write the configuration of a new, secure cluster')
    .description(`Generates a certificate authority, the secrets and a backup key, initialises the backup store, and writes two files
that only you can read into the current directory. It needs no running cluster, and never overwrites a file.

  NAME.yaml  the options of every server, also of later ones: doozerd --config NAME.yaml
             Keep a copy elsewhere, because the backup cannot be restored without it
  NAME.env   the variables for the operator's shell: . ./NAME.env

The cluster accepts only TLS, rejects clients without a secret, and keeps at least three voters. Credentials for S3 come
from the environment, here and on the servers, and are not written to the files.

With --json, prints {"cluster", "serverFile", "operatorFile", "backup", "backupReady"}.`)
    .option(
      '--seed <addrs>',
      `the comma-separated addresses of the first 3 to ${limits.votersMax} servers, or one DNS name for them`,
      collect,
      [],
    )
    .option(
      '--seed-count <count>',
      'the number of first servers, if a DNS name in --seed stands for several',
    )
    .option(
      '--backup <store>',
      'an unused s3://BUCKET/PREFIX, a directory that all servers mount, or "none"',
    )
    .addHelpText(
      'after',
      formatExamples([
        'doozer init prod --seed 10.0.0.1,10.0.0.2,10.0.0.3 --backup s3://bucket/prod',
      ]),
    )
    .action(act(async () => (await import('../init/run.ts')).initCluster));

  addAccessCommand(program, act);

  program
    .command('quota [path]')
    .summary('limit the files and bytes in a directory')
    .description(`Sets a quota on the directory <path>, which need not exist yet. A write that would take the directory beyond it fails
with ERR_QUOTA_EXCEEDED, in every protocol. Deleting and shrinking always work. A maximum that you omit stays as it is.

The quota covers all levels below <path>. A file counts with its path, its value and 400 bytes. The etcd keys with the
prefix /app/ are in /etcd/app. Setting a quota needs the read-write secret.

Without options, prints the quota of <path>, or all quotas. Exit status 1 if <path> has none.

With --json, each line is {"path", "files", "filesMax", "bytes", "bytesMax"}, where a maximum is null if it is not set.`)
    .option('--files <count>', 'allow this many files below <path>, or "none" for no limit')
    .option('--bytes <size>', 'allow this size below <path>, such as 64MiB, or "none" for no limit')
    .option('--remove', 'remove the quota of <path>')
    .addHelpText(
      'after',
      formatExamples([
        'doozer quota /shop --files 10000 --bytes 64MiB',
        'doozer quota',
        'doozer quota /shop --remove',
      ]),
    )
    .action(act(async () => (await import('../commands/cluster/quota.ts')).quota));

  program
    .command('promote <node> [slot]')
    .summary('turn a spare into a voter')
    .description(`Assigns a spare, which may be parked, to a slot under /ctl/cal and waits until it is a voter. If the node has just
started, the command also waits for it to join. Without <slot>, it uses an empty slot, or creates one and so adds a voter.
<slot> may also be the id or address of a voter. The spare then replaces that voter, which becomes a parked spare.

The command is rejected if the spare is unresponsive, or if too few of the resulting voters respond. --force skips these
checks.

${nodeHelp}
With --json: {"promoted": ID, "address": ADDRESS, "slot": SLOT, "instead": ID or null, "voters": COUNT}.`)
    .addOption(memberTimeoutOption)
    .addHelpText(
      'after',
      formatExamples([
        'doozer promote 10.0.0.4:8046',
        'doozer promote 10.0.0.4:8046 10.0.0.3:8046',
      ]),
    )
    .action(
      act(async () => (await import('../commands/cluster/promote.ts')).promote, {
        isForOperators: true,
      }),
    );

  program
    .command('demote <node>')
    .summary('turn a voter into a spare')
    .description(`Deletes the voter's slot, which reduces the number of voters by one, and waits until it is a spare. It remains a
member but is "parked": it votes again only if you promote it. To replace it with another node, use
"doozer promote OTHER NODE" instead. A leader transfers its leadership first.

The command is rejected if too few of the remaining voters respond. --force skips this check, but the cluster may still
reject the change.

${nodeHelp}
With --json: {"demoted": ID, "address": ADDRESS, "slot": SLOT, "voters": COUNT}.`)
    .addOption(memberTimeoutOption)
    .addHelpText('after', formatExamples(['doozer demote 10.0.0.3:8046']))
    .action(
      act(async () => (await import('../commands/cluster/demote.ts')).demote, {
        isForOperators: true,
      }),
    );

  program
    .command('kick <node>')
    .summary('remove a member from the cluster')
    .description(`Removes a member and waits until the removal is complete. Its slot becomes empty, and the next spare that has caught up
takes it; to reduce the number of voters, demote the member first. A leader transfers its leadership first. Stop the
member's process beforehand, or it rejoins as a spare under a new id.

The command is rejected if too few of the remaining voters respond. --force skips this check, but the cluster may still
reject the change.

${nodeHelp}
With --json: {"kicked": ID, "address": ADDRESS, "emptySlot": SLOT or null, "voters": COUNT}.`)
    .addOption(memberTimeoutOption)
    .addHelpText('after', formatExamples(['doozer kick 10.0.0.3:8046']))
    .action(
      act(async () => (await import('../commands/cluster/kick.ts')).kick, { isForOperators: true }),
    );

  program
    .command('transfer [node]')
    .summary('transfer leadership to another voter')
    .description(`Transfers leadership to <node>, or to the most up-to-date voter, and waits until that node is the leader. Requests are
delayed briefly, but none are lost.

${nodeHelp}
With --json: {"leader": ID, "before": ID, "term": TERM}.`)
    .addOption(memberTimeoutOption)
    .addHelpText('after', formatExamples(['doozer transfer 10.0.0.2:8046']))
    .action(
      act(async () => (await import('../commands/cluster/transfer.ts')).transfer, {
        isForOperators: true,
      }),
    );

  program
    .command('finish-upgrade')
    .summary("enable a new release's behaviour once all nodes run it")
    .description(`After an upgrade, the cluster keeps the previous release's behaviour until you run this command, so that nodes can be
downgraded. Afterwards they cannot, and nodes of the previous release are rejected. A new cluster does not need this
command. "doozer status" shows when to run it, and it is safe to repeat.

If members or connected replicas run an older release or are unreachable, the command names them and exits with status 2.
--force skips the check of the replicas; an older one then stops serving until it is upgraded.
With --json: {"finished": true}.`)
    .action(act(async () => (await import('../commands/cluster/finish-upgrade.ts')).finishUpgrade));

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
      act(async () => (await import('../commands/cluster/lost-keys.ts')).lostKeys, {
        outlivesReader: true,
      }),
    );
}
