// Scripts and programs behave as they did on the latest release. README.md describes the table.
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { doozerdCommands } from '../../../src/cli/doozerd/commands.ts';
import { loadAllSubcommands } from '../../../src/cli/subcommands.ts';
import { isQuick } from '../../support/scale.ts';
import { top } from '../support.ts';
import { notesTestedElsewhere, operatorNotes, readNotes } from './notes.ts';
import { findReleases, rows, testAgainst, versions } from './table.ts';

const allSubcommands = await loadAllSubcommands();

describe('the table', () => {
  it('has a row for every command', () => {
    const scripts = rows.map((row) => row.sh).join('\n');
    // Release 0.1.0 needs its options before the command.
    const calls = scripts.matchAll(/\b(doozerd?)(?: -json| -\w+ \S+)* ([a-z][\w-]*)/g);
    const used = new Set(Array.from(calls, ([, program, name]) => `${program} ${name}`));
    const commands = [
      ...allSubcommands.map(({ name }) => `doozer ${name}`),
      ...doozerdCommands.map(({ name }) => `doozerd ${name}`),
    ];
    expect(commands.filter((name) => !used.has(name))).toEqual([]);
  });

  it('covers every upgrade note, and names only notes and tests that exist', () => {
    const notes = readNotes();
    const covered = [
      ...rows.flatMap((row) => row.notes ?? []),
      ...notesTestedElsewhere.map(([note]) => note),
      ...operatorNotes,
    ];
    const countNotes = (part) => notes.filter((note) => note.includes(part)).length;
    expect(notes.filter((note) => !covered.some((part) => note.includes(part)))).toEqual([]);
    expect(covered.filter((part) => countNotes(part) !== 1)).toEqual([]);
    const tests = notesTestedElsewhere.map(([, , test]) => `test/${test}.test.ts`);
    expect(tests.filter((test) => !existsSync(join(top, test)))).toEqual([]);
  });

  it('allows a conflict only if a later release has the behaviour of this build', () => {
    const isNewBreak = (row) => 'conflicts' in (row.differs?.[versions.at(-1)] ?? {});
    expect(rows.filter(isNewBreak).map(({ name }) => name)).toEqual([]);
  });

  it('allows differences only from the releases that run the row', () => {
    const isStray = (row) =>
      Object.keys(row.differs ?? {}).some((version) => !findReleases(row).includes(version));
    expect(rows.filter(isStray).map(({ name }) => name)).toEqual([]);
  });

  it('has a release for each row that this build must match exactly', () => {
    const lacksOracle = (row) =>
      row.since !== 'next' && findReleases(row).every((version) => row.differs?.[version]);
    expect(rows.filter(lacksOracle).map(({ name }) => name)).toEqual([]);
  });
});

/** Returns the latest release that this build must match exactly, and the later ones, from which it differs. */
function pickLatest(row) {
  const all = findReleases(row);
  return all.slice(all.findLastIndex((version) => !row.differs?.[version]));
}

describe('as on the latest release', () =>
  testAgainst(
    rows.filter(({ isMain, isSlow }) => (isQuick ? isMain : !isSlow)),
    pickLatest,
  ));
