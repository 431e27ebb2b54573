import { expect, it } from 'vitest';
import { limits } from '../../../src/base/index.ts';
import { numbered, useRealNode } from '../real-node.ts';

const { client, fill, read, run, terminal } = useRealNode();
const batch = limits.transactionOperationsMax;
const lastError = ({ errors }: { errors: string }) =>
  JSON.parse(errors.trimEnd().split('\n').at(-1) ?? '');

it('reports an unknown effect if rm fails after it has deleted a path', async () => {
  await fill('/rm', { file: '', 'directory/a': '' });
  const line = 'rm --json /rm/file /rm/directory';
  expect(lastError(await run(line))).toMatchObject({ effect: 'unknown', status: 2 });
  expect(lastError(await run(line))).toMatchObject({ effect: 'none', status: 2 });
});

it('reports an unknown effect if a later batch of rm -r fails', async () => {
  await fill('/tree', { ...numbered(batch), last: '' });
  async function prompt() {
    await client().delete('/tree/last');
    await client().set('/tree/last/a', '');
    return 'y';
  }
  const result = await run('rm -r --json /tree', Object.assign(terminal(), { prompt }));
  expect(await read('/tree')).toEqual({ 'last/a': '' });
  expect(lastError(result)).toMatchObject({ code: 'ERR_IS_DIRECTORY', effect: 'unknown' });
});

it('reports an unknown effect if a later batch of an import fails', async () => {
  // The warning that the import is not atomic comes after the checks, and before the first batch.
  const used = terminal(JSON.stringify({ ...numbered(batch), 'last/a': '' }));
  const { printError } = used;
  let obstacle: Promise<number> | undefined;
  Object.assign(used, {
    printError(line: string) {
      if (line.includes('not atomic')) obstacle ??= client().set('/import/last', '');
      printError(line);
    },
  });
  const result = await run('import --json /import', used);
  await obstacle;
  expect(Object.keys(await read('/import'))).toHaveLength(batch + 1);
  expect(lastError(result)).toMatchObject({ code: 'ERR_NOT_DIRECTORY', effect: 'unknown' });
});
