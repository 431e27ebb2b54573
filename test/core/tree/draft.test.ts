// @slow
import { execFileSync } from 'node:child_process';
import { expect, it } from 'vitest';

it('keeps fast properties when a collection precedes the seventh draft', () => {
  const toUrl = (name) => new URL(`../../../src/core/tree/${name}`, import.meta.url);
  const program = `
    import { Draft } from '${toUrl('draft.ts')}';
    import { emptyTree } from '${toUrl('state.ts')}';
    const isFast = () => %HasFastProperties(new Draft(emptyTree()));
    for (let i = 0; i < 7; i++) {
      for (let pass = 0; pass < 4; pass++) gc();
      isFast();
    }
    console.log(isFast());`;
  const flags = ['--allow-natives-syntax', '--expose-gc', '--input-type=module'];
  expect(execFileSync(process.execPath, [...flags, '-e', program]).toString()).toBe('true\n');
});
