import type { Command } from 'commander';
import { formatExamples, nodeHelp } from '../help-texts.ts';
import { memberTimeoutOption } from '../shared-options.ts';
import type { Act } from '../subcommand.ts';

export function addMembersCommand(program: Command, act: Act): void {
  program
    .command('members')
    .summary('list the members of the cluster')
    .description(`Prints one line per member: id, address, role (leader, voter, spare, parked) and slot, or "-" for none. A parked spare
votes again only if it is promoted explicitly. Unresponsive members are reported on standard error.

With --json, each line is {"node": ID, "address": ADDRESS, "part": PART, "slot": SLOT or null}.`)

    .action(
      act(async () => (await import('./list.ts')).members, {
        isForOperators: true,
      }),
    );
}

export function addPromoteCommand(program: Command, act: Act): void {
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
      act(async () => (await import('./promote.ts')).promote, {
        isForOperators: true,
      }),
    );
}

export function addDemoteCommand(program: Command, act: Act): void {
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
      act(async () => (await import('./demote.ts')).demote, {
        isForOperators: true,
      }),
    );
}

export function addKickCommand(program: Command, act: Act): void {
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
    .action(act(async () => (await import('./kick.ts')).kick, { isForOperators: true }));
}

export function addTransferCommand(program: Command, act: Act): void {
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
      act(async () => (await import('./transfer.ts')).transfer, {
        isForOperators: true,
      }),
    );
}

export function addFinishUpgradeCommand(program: Command, act: Act): void {
  program
    .command('finish-upgrade')
    .summary("enable a new release's behaviour once all nodes run it")
    .description(`After an upgrade, the cluster keeps the previous release's behaviour until you run this command, so that nodes can be
downgraded. Afterwards they cannot, and nodes of the previous release are rejected. A new cluster does not need this
command. "doozer status" shows when to run it, and it is safe to repeat.

If members or connected replicas run an older release or are unreachable, the command names them and exits with status 2.
--force skips the check of the replicas; an older one then stops serving until it is upgraded.
With --json: {"finished": true}.`)
    .action(act(async () => (await import('./finish-upgrade.ts')).finishUpgrade));
}
