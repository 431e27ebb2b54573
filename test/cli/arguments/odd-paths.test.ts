import { expect, test } from 'vitest';
import { doozer } from '../../../src/cli/doozer/main.ts';
import { pathSyntaxHint } from '../../../src/core/paths/index.ts';
import { FakeCluster } from '../../client/fake-cluster.ts';
import { serve } from '../../client/fake-server.ts';
import { FakeTerminal } from '../fake-terminal.ts';

test.each([
  ['/a\r', '"/a\\r": did you mean "/a"?'],
  ['/a/', 'cannot end with a slash'],
  ['/a//b', `"/a//b": ${pathSyntaxHint}`],
  ['"/a"', 'did you mean "/a"?'],
  ['\ufeff/a', 'did you mean "/a"?'],
])('doozer get rejects the invalid path %j', async (path, errors) => {
  const cluster = new FakeCluster();
  cluster.set('/a', 'x');
  const { address } = await serve(cluster);
  const terminal = new FakeTerminal('', { DOOZER_URI: `doozer:?ca=${address}` });
  expect(await doozer(['get', path], terminal)).toBe(2);
  expect(terminal.output).toBe('');
  expect(terminal.errors).toContain(errors);
});
