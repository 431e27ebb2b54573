import { graceFlag, lengthFlag, timeoutFlag } from '../arguments/shared-flags.ts';
import { status } from '../output/cli-error.ts';
import { bytesField } from '../output/output.ts';
import {
  describeThisProcess,
  holdHelp,
  resolveHoldDirectory,
  runWithHold,
} from '../process/hold.ts';
import { type CommandContext, defineCommand } from '../subcommand.ts';

export const elect = defineCommand({
  name: 'elect',
  argumentNames: ['name', '[program...]'],
  takesProgram: true,
  usage: '<name> [-- <program> [args]]',
  flags: [
    timeoutFlag,
    lengthFlag,
    graceFlag,
    {
      name: 'value',
      valuePlaceholder: 'text',
      description: 'the value that the leader publishes (default: host name and process id)',
    },
  ],
  summary: 'run a program as leader, or print the leader',
  help: `Enters the election <name>, runs the program once elected, and resigns when the program exits. <name> is either the
path of a directory used only for this election, or a bare name, which means /election/<name>. Candidates are elected in
order of arrival. The leader publishes --value, or by default its host name and process id.

Without a program, prints the current leader's value and a newline. Exit status 1 if there is no leader.
With --json: {"path": PATH, "token": REV, "value": TEXT}; a value that is not UTF-8 is in "valueBase64".

The program's environment contains:
  DOOZER_LEADER_TOKEN  the fencing token, which is greater than that of every previous leader
  DOOZER_LEADER_PATH   the leader's file, whose creation revision is the token
  DOOZER_URI           the cluster

  doozer elect --value 10.0.0.1:80 web -- ./serve
  doozer elect web

${holdHelp.replace('as above', 'as "doozer help lock" shows')}`,
  run: async (context, [name = '', ...words]) => {
    const directory = resolveHoldDirectory(name, '/election');
    if (words.length === 0) return printLeader(context, directory);
    const value = context.flags.value ?? describeThisProcess();
    return runWithHold(context, words, {
      subcommand: 'elect',
      lockDescription: `leadership "${directory}"`,
      envPrefix: 'DOOZER_LEADER',
      acquire: (client, options) => client.campaign(directory, value, options),
      release: (leadership) => leadership.resign(),
    });
  },
});

async function printLeader(
  { connect, printNotice, print }: CommandContext,
  directory: string,
): Promise<number> {
  const client = await connect();
  const leader = await client.leader(directory);
  if (leader === null) {
    printNotice(`doozer: ${directory} has no leader`);
    return status.not;
  }
  const { path, token, value } = leader;
  await print(Buffer.concat([value, Buffer.from('\n')]), {
    path,
    token,
    ...bytesField('value', value),
  });
  return status.done;
}
