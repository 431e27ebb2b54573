import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { doozerErrors, doozerVerbs } from '../../src/protocol/legacy/index.ts';

const read = (path: string) => readFileSync(new URL(`../../${path}`, import.meta.url), 'utf8');
const page = read('docs/reference/protocol.md');
const readScenario = (name: string) => read(`test/scenarios/protocol/${name}.txt`);

/** Returns every `kind` that occurs in a golden scenario. */
const kindsIn = (name: string) => [
  ...new Set([...readScenario(name).matchAll(/"kind":"(\w+)"/g)].map(([, kind]) => kind ?? '')),
];

test.each(['native-replies', 'entries', 'commands'])(
  'docs/reference/protocol.md has a row for every message kind in the golden file %s',
  (name) => {
    // Changes and events are named in the rows of the messages that carry them.
    const carried = ['set', 'delete', 'nop', 'file', 'written', 'read'];
    for (const kind of kindsIn(name).filter((it) => !carried.includes(it))) {
      expect(page).toContain(`\`${kind}\``);
    }
  },
);

test('docs/reference/protocol.md gives every request the same number as the golden files', () => {
  // A request message starts with two list headers, followed by the verb in one byte.
  const seen = readScenario('native-requests').matchAll(
    /^\[\{"kind":"(\w+)".*\}\]\n----\n91\w\w(\w\w)/gm,
  );
  const rows = new Set<string>();
  for (const [, kind, verb] of seen) rows.add(`| \`${kind}\` ${Number.parseInt(verb ?? '', 16)} |`);
  expect(rows.size).toBe(51);
  for (const row of rows) expect(page).toContain(row);
});

test("doozer-protocol(7) lists the legacy protocol's verbs and errors with their numbers", () => {
  const lines = read('docs/reference/man/doozer-protocol.7')
    .replaceAll(/\\f[BIR]/g, '')
    .split('\n');
  for (const [name, number] of Object.entries({ ...doozerVerbs, ...doozerErrors }))
    expect(lines).toContain(`${name} ${number}`);
});
