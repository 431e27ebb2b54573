import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { createLineMasker } from '../../src/core/secrets/index.ts';
import { limitRows, type Row, toRows } from '../../src/web/diff-rows.ts';
import { scale } from '../support/scale.ts';

const secret = fc.constantFrom('hunter1', 'hunter2', 'hunter3');
const line = fc
  .tuple(fc.nat(6), secret, secret)
  .map(
    ([form, a, b]) =>
      [
        `API_KEY=${a}`,
        `API_KEY_OLD=${a}`,
        `password: ${a}`,
        `{"token": "${a}", "secret": "${b}"}`,
        `-----BEGIN PRIVATE KEY-----\n${a}\n${b}\n-----END PRIVATE KEY-----`,
        'port=80',
        '',
      ][form],
  );
const text = fc
  .tuple(fc.array(line, { maxLength: 8 }), fc.constantFrom('\n', '\r\n'), fc.boolean())
  .map(([lines, ending, isEnded]) => lines.join(ending) + (isEnded ? ending : ''));
const listMarks = (rows: Row[]) => rows.map(({ kind, number }) => [kind, number]);

test('a masked diff marks exactly the lines that the revealed one does, and shows no secret', async () => {
  const path = fc.constantFrom('/app/env', '/app/password');
  await fc.assert(
    fc.property(path, text, text, (path, before, after) => {
      const masked = toRows(before, after, createLineMasker(path, before, after)).rows;
      const revealed = toRows(before, after, null).rows;
      expect(listMarks(masked)).toEqual(listMarks(revealed));
      expect(JSON.stringify(masked)).not.toContain('hunter');
      // Each row shows its own line, and not a neighbour.
      for (const [i, { text }] of masked.entries())
        expect(revealed[i].text.startsWith(text.split('(hidden')[0])).toBe(true);
    }),
    { numRuns: scale(2000) },
  );
});

test.each([
  ['=-+', 3, '=-+'],
  ['----++++', 4, '--2++2'],
  ['==-----+==', 6, '==---2+2'],
  ['=-+++++', 4, '=-++3'],
  ['-+===', 3, '-+=2'],
])('cuts the rows %s to %i on both sides of a replacement', (signs, max, expected) => {
  const kinds = { '=': 'same', '-': 'removed', '+': 'added' };
  const rows = [...signs].map((text) => ({ kind: kinds[text], number: 0, text }));
  const shown = limitRows(rows, max).map((row) => (row.kind === 'omitted' ? row.number : row.text));
  expect(shown.join('')).toBe(expected);
});
