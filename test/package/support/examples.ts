import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

/** An example from a documentation page, completed to a runnable program. */
export type Example = {
  /** The heading of the example and its number under that heading, such as `Write 2`. */
  readonly name: string;
  /** The TypeScript source, as an ECMAScript module. */
  readonly code: string;
};

/** The placeholder in the page's frame that an example replaces. */
const placeholder = '// The example.';

/**
 * Returns the `ts` blocks of a page. A block without imports is inserted into the block marked `ts
 * frame`.
 */
export function readExamples(page: string): Example[] {
  const text = readFileSync(fileURLToPath(new URL(`../../../${page}`, import.meta.url)), 'utf8');
  const frame = /^```ts frame\n([\s\S]*?)^```$/m.exec(text)?.[1] ?? placeholder;
  const examples: Example[] = [];
  for (const section of text.split(/^## /m)) {
    const [heading = ''] = section.split('\n', 1);
    const blocks = [...section.matchAll(/^```ts\n([\s\S]*?)^```$/gm)];
    for (const [i, [, block = '']] of blocks.entries()) {
      const code = /^import /m.test(block) ? block : frame.replace(placeholder, () => block);
      examples.push({ name: `${heading} ${i + 1}`, code });
    }
  }
  return examples;
}
