import type { Command } from 'commander';
import { translateCommandLine } from '../../src/cli/arguments/other-tools.ts';
import { dispatch } from '../../src/cli/doozer.ts';
import { createProgram } from '../../src/cli/program/doozer.ts';
import { FakeTerminal } from './fake-terminal.ts';

/** Parses a command line as `doozer` does, without running it. @throws CliError */
export async function parseDoozer(words: readonly string[]): Promise<Command> {
  const program = createProgram();
  const line = translateCommandLine(program, words);
  await dispatch(program, line, new FakeTerminal());
  return line.command;
}
