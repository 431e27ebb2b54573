import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { top } from '../../tools/lib/files.mjs';
import { nodeOptions, nodeVersion, offlineNodeVersion } from '../../tools/release/targets.mjs';

const readDeployFile = (name: string) =>
  readFileSync(join(top, 'docs', 'operations', 'deploy', name), 'utf8');

test("the artefacts have the Containerfile's major version of Node, on which CI runs the tests", () => {
  const majors = readDeployFile('Containerfile').match(/(?<=^FROM .*\/node:)\d+/gm);
  for (const version of [nodeVersion, offlineNodeVersion])
    expect(new Set(majors)).toEqual(new Set([version.split('.')[0]]));
});

test.each(['Containerfile', 'doozerd.service'])('the artefacts tune Node as %s does', (name) => {
  expect(/NODE_OPTIONS=(\S+)/.exec(readDeployFile(name))?.[1]).toBe(nodeOptions);
});
