// Derives a command's options for insisting from the table of doubts, and reads them.
import { type Command, InvalidArgumentError, Option } from 'commander';
import { must } from '../../base/index.ts';
import { type Doubt, type DoubtName, doubts } from '../../operations/doubts.ts';
import { listCommandPath, listCommands } from './arguments/command-line.ts';

/** A doubt of one command. */
export type CommandDoubt = {
  readonly name: DoubtName;
  readonly when: string;
  readonly help: string | undefined;
  /** The flags of the narrowest option that lifts it. */
  readonly flags: string;
  /** That option as it is typed. */
  readonly advice: string;
  readonly isLiftedByForce: boolean;
};

export type Insistence = {
  /** Returns true if the command line lifts this doubt. */
  readonly lifts: (doubt: DoubtName) => boolean;
  /** Returns the narrowest option that lifts it, for a refusal to name. */
  readonly optionFor: (doubt: DoubtName) => string;
};

const allowFlags = '--allow <doubt>';

/** Returns the name of a command in the table. */
export const toTableName = (command: Command): string =>
  listCommandPath(command)
    .join(' ')
    .replace(/^doozer /, '');

export function listDoubts(command: string): CommandDoubt[] {
  const own = (Object.entries(doubts) as [DoubtName, Doubt][]).filter(
    ([, { forced, commands }]) => forced?.includes(command) || commands?.includes(command),
  );
  const forcedCount = own.filter(([, { forced }]) => forced?.includes(command)).length;
  return own.map(([name, { when, help, option, forced }]) => {
    const isLiftedByForce = forced?.includes(command) === true;
    const flags = option ?? (isLiftedByForce && forcedCount === 1 ? '--force' : allowFlags);
    const advice = flags === allowFlags ? `--allow ${name}` : flags.replace(/^-\w, /, '');
    return { name, when, help, flags, advice, isLiftedByForce };
  });
}

/** Declares the options for insisting, in every command of the program that has doubts. */
export function addInsistingOptions(program: Command): void {
  for (const command of listCommands(program)) {
    const own = listDoubts(toTableName(command));
    for (const [flags, lifted] of Map.groupBy(own, (doubt) => doubt.flags)) {
      const conditions = lifted.map(({ when }) => when).join(', or if ');
      command.addOption(
        flags === allowFlags
          ? createAllowOption(lifted)
          : new Option(flags, lifted[0]?.help ?? `proceed even if ${conditions}`),
      );
    }
    const forced = own.filter(({ isLiftedByForce }) => isLiftedByForce);
    if (forced.some(({ flags }) => flags !== '--force'))
      command.option('--force', `the same as ${forced.map(({ advice }) => advice).join(' ')}`);
  }
}

function createAllowOption(lifted: readonly CommandDoubt[]): Option {
  const names: readonly string[] = lifted.map(({ name }) => name);
  const list = lifted.map(({ name, when }) => `${name}, if ${when}`).join('; ');
  return new Option(
    allowFlags,
    `proceed despite one doubt, and may be repeated: ${list}`,
  ).argParser((name: string, earlier: readonly string[] = []) => {
    if (names.includes(name)) return [...earlier, name];
    throw new InvalidArgumentError(`expected ${names.join(' or ')}`);
  });
}

/** Call after the command line has been parsed. */
export function readInsistence(command: Command): Insistence {
  const find = (name: DoubtName): CommandDoubt | undefined =>
    listDoubts(toTableName(command)).find((doubt) => doubt.name === name);
  return {
    lifts: (name) => {
      const doubt = find(name);
      if (doubt === undefined) return false;
      if (doubt.isLiftedByForce && command.getOptionValue('force') === true) return true;
      const value: unknown = command.getOptionValue(new Option(doubt.flags).attributeName());
      return Array.isArray(value) ? value.includes(name) : value === true;
    },
    optionFor: (name) =>
      must(find(name), `the table must give this command the doubt ${name}`).advice,
  };
}
