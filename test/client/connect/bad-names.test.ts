import { expect, test } from 'vitest';
import { useRealNode } from '../../cli/real-node.ts';

const { client } = useRealNode();
const path = "/users/o'neil@example.com";

test.each([
  ['set', ''],
  ['count', 1],
  ['lock', undefined],
  ['namespace', undefined],
  ['deleteTree', undefined],
])('%s names encodeName for an invalid name', async (method, argument) => {
  await expect(async () => client()[method](path, argument)).rejects.toThrow('encodeName(text)');
});
