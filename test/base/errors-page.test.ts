import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { errorCodes } from '../../src/base/index.ts';

const page = readFileSync(new URL('../../docs/reference/errors.md', import.meta.url), 'utf8');

test('docs/reference/errors.md lists the correct effect and retry for each code', () => {
  const documented = [
    ...page.matchAll(/^### (ERR_\w+)\n\neffect `(\w+)`, retry `(\w+)`, legacy: /gm),
  ].map(([, code, effect, retry]) => [code, { effect, retry }]);
  expect(Object.fromEntries(documented)).toEqual(errorCodes);
});

test('docs/reference/errors.md gives the cause and the remedy for each code', () => {
  for (const section of page.split(/^### /m).slice(1)) {
    const [code = ''] = section.split('\n');
    expect(section, code).toMatch(/^- (?!Action).+^- Action: ./ms);
  }
});
