import { expect, test } from 'vitest';
import { path } from '../../../src/core/paths/index.ts';
import { EntryValues } from '../../../src/server/node/values/entry-values.ts';
import { envelopeOf } from '../../support/envelope.ts';
import { StoreBench } from '../values/support.ts';
import { componentsWith } from './support.ts';

test('V2: an entry that reads a value on disk is applied only once that value is loaded', async () => {
  const bench = await StoreBench.create();
  bench.set('/n', '10000');
  await bench.done(bench.values.sealFiles());
  const entryValues = new EntryValues(componentsWith({ values: bench.values }));
  const count = { kind: 'count', path: path('/n'), delta: 1, guard: -1 } as const;
  const change = { index: 9, body: { kind: 'command', envelope: envelopeOf(count) } } as never;
  const prepare = () => entryValues.prepare(bench.tree.state, change, () => null);
  expect(prepare()).toBe(false);
  await bench.until(() => !entryValues.isLoading);
  entryValues.withLoaded(() => {
    expect(prepare()).toBe(true);
    expect(bench.tree.command(count).reply).toMatchObject({ value: 10_001 });
  });
});
