import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { listCommands } from '../../../src/cli/arguments/command-line.ts';
import { createDoozerdProgram } from '../../../src/cli/doozerd/program.ts';
import { toTableName } from '../../../src/cli/doubts/insistence.ts';
import { doubts } from '../../../src/cli/doubts/table.ts';
import { createProgram } from '../../../src/cli/program/doozer.ts';
import { doubtsPage, withDoubtsTable } from '../../../tools/man/doubts.ts';
import { configCases } from './config-cases.ts';
import { fileCases } from './file-cases.ts';
import { testDoubts } from './harness.ts';
import { operatorCases } from './operator-cases.ts';

testDoubts([...fileCases, ...configCases, ...operatorCases]);

test('the table names only commands that exist', () => {
  const existing = [createProgram(), createDoozerdProgram()].flatMap(listCommands).map(toTableName);
  const named = Object.values(doubts).flatMap(({ forced = [], commands = [] }) => [
    ...forced,
    ...commands,
  ]);
  expect(named.filter((name) => !existing.includes(name))).toEqual([]);
});

test('the manual has the current table (npm run generate:man)', () => {
  const page = readFileSync(doubtsPage, 'utf8');
  expect(page).toBe(withDoubtsTable(page));
});
