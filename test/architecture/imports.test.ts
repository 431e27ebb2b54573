// @slow
import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, expect, test } from 'vitest';

const top = fileURLToPath(new URL('../../', import.meta.url));
const directory = mkdtempSync(join(tmpdir(), 'doozer-architecture-'));
afterAll(() => rmSync(directory, { recursive: true }));

test('the architecture check rejects a forbidden import and a cycle, and names the rules', () => {
  const tools = ['lib/files', 'lib/architecture', 'check/architecture'].map(
    (name) => `tools/${name}.mjs`,
  );
  for (const file of [
    'package.json',
    'tsconfig.json',
    'tsconfig.pure.json',
    '.dependency-cruiser.mjs',
    ...tools,
  ]) {
    cpSync(join(top, file), join(directory, file));
  }
  symlinkSync(join(top, 'node_modules'), join(directory, 'node_modules'));
  const sources = {
    'src/core/raft/types.ts': 'export type Term = number;\n',
    'src/core/raft/index.ts': "export type { Term } from './types.ts';\n",
    'src/core/raft/a.ts': "export type { B } from './b.ts';\n",
    'src/core/raft/b.ts': "export type { A } from './a.ts';\n",
    'src/base/index.ts': "export type { Term } from '../core/raft/index.ts';\n",
  };
  for (const [file, text] of Object.entries(sources)) {
    mkdirSync(dirname(join(directory, file)), { recursive: true });
    writeFileSync(join(directory, file), text);
  }
  const { status, stderr } = spawnSync(process.execPath, ['tools/check/architecture.mjs'], {
    cwd: directory,
    encoding: 'utf8',
  });
  const rules = stderr.split('\n').filter((line) => /^\S+: src/.test(line));
  expect(rules).toEqual([
    'no-cycles: src/core/raft/a.ts -> src/core/raft/b.ts -> src/core/raft/a.ts',
    'module-base: src/base/index.ts -> src/core/raft/index.ts',
  ]);
  expect(status).toBe(1);
});
