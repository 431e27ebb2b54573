// @slow
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { expect, it } from 'vitest';
import { limits } from '../../../src/base/index.ts';
import { pickColumns } from '../../support/scale.ts';
import { useRealNode } from '../real-node.ts';

const { address } = useRealNode();
const program = fileURLToPath(new URL('../../../bin/doozer.js', import.meta.url));

/** Runs the command with a heap in which no tree of these inputs fits. */
const importWithSmallHeap = (format, text, heapMib = 48) =>
  new Promise((resolve) => {
    const words = ['-a', address(), 'import', '/heap', '--dry-run', '--format', format];
    const child = execFile(
      process.execPath,
      [`--max-old-space-size=${heapMib}`, program, ...words],
      (error, _, errors) => resolve({ status: error?.code ?? error?.signal ?? 0, errors }),
    );
    child.stdin.end(text);
  });

const formatItems = (count) => `[${'1,'.repeat(count)}1]`;
const tooMany = 'line 1: the document has more than 1000000 keys';
const tooDeep = 'line 2: the document is nested too deeply';
const noMemory = "needs more memory than the 48 MiB of Node's heap";

const cases = [
  ['json', tooMany, () => `{"a": ${formatItems(limits.importKeysMax)}}`],
  ['yaml', tooMany, () => `a: ${formatItems(limits.importKeysMax + 1)}`],
  ['toml', tooMany, () => `a = ${formatItems(limits.importKeysMax)}`],
  ['json', tooDeep, () => `{"a":\n${'['.repeat(500_000)}`],
  ['yaml', tooDeep, () => `a:\n${'- '.repeat(400_000)}`],
  ['toml', tooDeep, () => `\na = ${'{a='.repeat(500_000)}`],
  ['toml', 'line 1: the value has more than 100000', () => `a = "${'x'.repeat(200_000)}"`],
  ['env', 'line 1: the path would have more', () => `${'a__'.repeat(3_000_000)}a=1`],
  ['json', noMemory, () => `{"a": ${formatItems(limits.importKeysMax - 1)}}`],
  ['yaml', noMemory, () => `a: ${formatItems(400_000)}`],
  ['yaml', noMemory, () => `a: ${formatItems(70_000)}`],
  ['yaml', noMemory, () => 'a: 1\n'.repeat(45_000)],
  ['yaml', noMemory, () => `a: "${'x'.repeat(3_000_000)}"`],
  ['yaml', noMemory, () => `a: |\n${' x\n'.repeat(750_000)}`],
  ['properties', noMemory, () => `a=${'\\t'.repeat(2_000_000)}`],
  ['yaml', noMemory, () => `a: 1\n${'#\n'.repeat(218_750)}`],
  ['toml', noMemory, () => `a = ${formatItems(400_000)}`],
  ['properties', noMemory, () => 'a=1\n'.repeat(900_000)],
];

it.each(cases.filter((_, row) => pickColumns([true, false], row).includes(true)))(
  'rejects %s with "%s" instead of exhausting the heap',
  async (format, message, createText) => {
    expect(await importWithSmallHeap(format, createText())).toEqual({
      status: 2,
      errors: expect.stringContaining(message),
    });
  },
);

it.each([32, 40])('counts the young generation towards a heap of %i MiB', async (heapMib) => {
  const text = `{"a": ${formatItems(limits.importKeysMax - 1)}}`;
  expect(await importWithSmallHeap('json', text, heapMib)).toMatchObject({ status: 2 });
});
