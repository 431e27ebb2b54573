// Runs `doozer` in this process against a real node, which all tests of a file share.
import { afterAll, beforeAll } from 'vitest';
import { doozer } from '../../src/cli/doozer/main.ts';
import type { Client } from '../../src/client/index.ts';
import { TestNodes } from '../server/daemon/support/test-nodes.ts';
import { FakeTerminal } from './fake-terminal.ts';

export function useRealNode() {
  const nodes = new TestNodes();
  let client: Client;
  let address = '';
  beforeAll(async () => {
    ({ address } = await nodes.start('node', { dataDirectory: null }));
    client = await nodes.clientWith({ uri: address });
  });
  afterAll(() => nodes.end());
  const terminal = (input: string | Uint8Array = '') =>
    new FakeTerminal(input, { DOOZER_URI: address, EDITOR: 'editor' });
  return {
    address: () => address,
    client: () => client,
    terminal,
    async run(line: string | string[], input: string | Uint8Array | FakeTerminal = '') {
      const used = input instanceof FakeTerminal ? input : terminal(input);
      const status = await doozer(typeof line === 'string' ? line.split(' ') : line, used);
      const output = Buffer.from(used.output, 'latin1').toString();
      return { status, output, errors: used.errors };
    },
    async fill(directory: string, files: Record<string, string | Uint8Array>) {
      // In batches, so that no write waits for long behind the others.
      for (const rest = Object.entries(files); rest.length > 0;) {
        const batch = rest.splice(0, 200);
        await Promise.all(batch.map(([name, body]) => client.set(`${directory}/${name}`, body)));
      }
    },
    /** Returns the files below `directory` by their relative paths. */
    async read(directory: string, encoding: BufferEncoding = 'utf8') {
      const files: [string, string][] = [];
      for await (const { body, path } of client.walk(`${directory}/**`)) {
        files.push([path.slice(directory.length + 1), Buffer.from(body).toString(encoding)]);
      }
      return Object.fromEntries(files);
    },
  };
}

export const numbered = (count: number) =>
  Object.fromEntries(Array.from({ length: count }, (_, i) => [`${i % 3}/${i}`, String(i)]));
