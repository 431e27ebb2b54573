import { status } from '../../kit/output/cli-error.ts';
import { bytesField } from '../../kit/output/output.ts';
import type { Action, CommandContext } from '../subcommand.ts';
import { describeThisProcess, resolveHoldDirectory, runWithHold } from './hold.ts';

type ElectOptions = { readonly value?: string };

export const elect: Action<ElectOptions> = async (context, [name = '', ...words]) => {
  const directory = resolveHoldDirectory(name, '/election');
  if (words.length === 0) return printLeader(context, directory);
  const value = context.options.value ?? describeThisProcess();
  return runWithHold(context, words, {
    subcommand: 'elect',
    lockDescription: `leadership "${directory}"`,
    envPrefix: 'DOOZER_LEADER',
    acquire: (client, options) => client.campaign(directory, value, options),
    release: (leadership) => leadership.resign(),
  });
};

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
