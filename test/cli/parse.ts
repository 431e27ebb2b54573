import type { Command } from 'commander';
import { dispatch } from '../../src/cli/doozer/main.ts';
import { createProgram } from '../../src/cli/doozer/program.ts';
import { translateCommandLine } from '../../src/cli/kit/arguments/other-tools.ts';
import { FakeTerminal } from './fake-terminal.ts';

/** Parses a command line as `doozer` does, without running it. @throws CliError */
export async function parseDoozer(words: readonly string[]): Promise<Command> {
  const program = createProgram();
  const line = translateCommandLine(program, words);
  await dispatch(program, line, new FakeTerminal());
  return line.command;
}
