import type { Command } from 'commander';
import { formatExamples } from '../help-texts.ts';
import type { Act } from '../subcommand.ts';
import { parseDurationValue } from '../value-parsers.ts';

export function addLeaseCommand(program: Command, act: Act): void {
  const load = () => import('./lease.ts');
  const lease = program
    .command('lease')
    .helpCommand(false)
    .summary('grant, keep alive, list, revoke or show leases')
    .description(`Files that were written with a lease (with put --lease, or in a transaction) are deleted when the lease ends,
either because it was revoked or because no keep-alive arrived within its length.

The exit status is 1 if the lease does not exist.`)
    .addHelpText(
      'after',
      formatExamples([
        'id=$(doozer lease grant 30s)',
        'doozer put /workers/a 10.0.0.1 --lease $id',
        'doozer lease keep $id',
        'doozer lease list --summary',
        'doozer lease revoke --from 10.0.0.7 --empty',
      ]),
    );

  lease
    .command('grant <length>')
    .summary('grant a lease and print its id')
    .description(`Grants a lease that expires <length> (1s to 24h) after its last keep-alive, and prints its id. A <length> without a unit
is in seconds. With --json: {"lease": ID, "lengthMs": MS}.`)
    .action(act(async () => (await load()).grant));

  lease
    .command('keep <id>')
    .alias('keep-alive')
    .summary('send keep-alives until interrupted')
    .description(
      'Sends keep-alives until interrupted, then lets the lease expire. Exit status 1 if the lease ends first.',
    )
    .action(act(async () => (await load()).keep));

  selecting(lease.command('list'))
    .summary('list the leases and sessions')
    .description(`Lists the leases and sessions that you may see, oldest first, and then counts them per client.

  KIND   lease; session, which a library client opens in order to write; or etcd, followed by the id that etcdctl uses
  OWNER  the secret that the client used: operator, or a name from "doozer access"; * for a lease imported from etcd
  FROM   the client's address; "doozer clients ADDRESS" lists the programs there
  EMPTY  the number of leases without files

With --json, each line is {"id", "kind", "owner", "address", "lengthMs", "leftMs", "files", "firstPath", "etcdId"}, or with
--summary {"count", "kind", "owner", "address", "empty", "usualLengthMs", "usualLengthCount", "examplePath"}.`)
    .option('--summary', 'print only the number of leases per client')
    .action(act(async () => (await import('./list.ts')).listLeases));

  selecting(lease.command('revoke [id]'))
    .summary('end leases and delete their files')
    .description(`Ends the lease <id> and deletes its files. Exit status 1 if it does not exist.

Without an id, ends all leases that match every given option, after asking for confirmation. With --json, it then prints
{"revoked": COUNT}.`)
    .action(act(async () => (await load()).revoke));

  lease
    .command('show <id>')
    .alias('timetolive')
    .summary('print the remaining time and the files of a lease')
    .description(`Prints the length, the remaining time and the paths of the lease's files, one per line. Exit status 1 if the lease does
not exist. With --json: {"lease", "lengthMs", "leftMs", "paths"}.`)
    .action(act(async () => (await load()).show));
}

const selecting = (command: Command): Command =>
  command
    .option('--owner <name>', 'select the leases of this client name, or of none with "-"')
    .option('--from <ip>', 'select the leases from this address, or from an unknown one with "-"')
    .option('--kind <kind>', 'select one kind: lease, session or etcd')
    .option('--length <duration>', 'select the leases of this length', parseDurationValue)
    .option('--empty', 'select the leases without files');
