// @slow
import * as fc from 'fast-check';
import { parse as parseJson } from 'jsonc-parser';
import { getStaticTOMLValue, parseTOML } from 'toml-eslint-parser';
import { expect, it } from 'vitest';
import { parse as parseYaml } from 'yaml';
import { editDocument } from '../../../src/cli/doozer/config/edit/edit-document.ts';
import { scale } from '../../support/scale.ts';
import { isCollection, listEntries, RandomDocument } from './edit-random.ts';

/** The oldest version of each format must read the result too. */
const readers = {
  json: [(text) => parseJson(text)],
  yaml: [(text) => parseYaml(text), (text) => parseYaml(text, { version: '1.1' })],
  toml: [(text) => getStaticTOMLValue(parseTOML(text, { tomlVersion: '1.0' }))],
};

/** Returns a random edit, and applies it to `value`. */
function editValue(random, value) {
  const keys = [];
  let parent = value;
  for (;;) {
    const entries = listEntries(parent);
    const isNew = entries.length === 0 || random.below(6) === 0;
    const fresh = Array.isArray(parent) ? parent.length : `new ${random.name()}`;
    const [key, old] = isNew ? [fresh] : random.pick(entries);
    keys.push(key);
    if (isCollection(old) && random.below(3)) parent = old;
    else if ((old ?? null) === null && random.below(4) === 0)
      parent = parent[key] = random.pick([[], {}]);
    else if (!isNew && random.below(3) === 0) {
      if (Array.isArray(parent)) parent.splice(key, 1);
      else delete parent[key];
      return { edit: { kind: 'remove', keys }, old };
    } else {
      parent[key] = random.value(2);
      return { edit: { kind: 'set', keys, value: parent[key] }, old };
    }
  }
}

function hasItemOtherThanTable(parent, [key, ...rest]) {
  if (key === undefined) return false;
  const isTable = isCollection(parent[key]) && !Array.isArray(parent[key]);
  return (typeof key === 'number' && !isTable) || hasItemOtherThanTable(parent[key], rest);
}

const isOneLine = (value) => value !== undefined && !isCollection(value) && !/\n/.test(value);

it.each(['json', 'yaml', 'toml'])('changes only the setting in random %s', async (format) => {
  const check = async (numbers) => {
    const random = new RandomDocument(format, numbers);
    const value = random.collection(4, 1 + random.below(4), format === 'toml' ? false : undefined);
    const text = random.print(value);
    const { edit, old } = editValue(random, value);
    const result = await editDocument(format, text, edit).catch((error) => error);
    const context = `${JSON.stringify(edit)}\n${text}\n=>\n${result}\n`;

    if (result instanceof Error) {
      const isEmptied = listEntries(value).length === 0;
      const isMixed = edit.kind === 'set' && hasItemOtherThanTable(value, edit.keys);
      const reason = isEmptied ? /is empty/ : /array of tables/;
      expect(format === 'toml' && (isEmptied || isMixed), context).toBe(true);
      expect(result.message, context).toMatch(reason);
      return;
    }
    for (const read of readers[format]) expect(read(result), context).toEqual(value);

    const keepsOwnComment = edit.kind === 'set' && !isCollection(old);
    for (const { text: comment, owner } of random.comments) {
      const isInside = edit.keys.every((key, i) => key === owner[i]);
      if (keepsOwnComment || !isInside) expect(result, context).toContain(comment);
    }
    if (isOneLine(old) && isOneLine(edit.value) && !/"""|'''/.test(text)) {
      const [before, after] = [text.split('\n'), result.split('\n')];
      expect(after.length, context).toBe(before.length);
      expect(after.filter((line, i) => line !== before[i]).length, context).toBeLessThan(2);
    }
  };
  const numbers = fc.noShrink(
    fc.noBias(fc.iterator(fc.nat(), { minLength: Number.POSITIVE_INFINITY, noHistory: true })),
  );
  await fc.assert(fc.property(numbers, check), { numRuns: scale(2000, 150) });
});
