import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { top } from '../support/processes.ts';
import { expect } from '../support/wait.ts';

const page = 'docs/guides/proxies-and-monitors.md';

/**
 * Returns the first code block in `language` under a heading of the manual's page, with each key of
 * `replacements` replaced by its value.
 */
export function readRecipe(
  heading: string,
  language: string,
  replacements: Readonly<Record<string, string>> = {},
): string {
  const sections = readFileSync(join(top, page), 'utf8').split(/^##+ /m);
  const section = sections.find((text) => text.startsWith(`${heading}\n`)) ?? '';
  let recipe = section.split(`\`\`\`${language}\n`)[1]?.split('\n```')[0] ?? '';
  expect(recipe !== '', `${page} has a ${language} block under "${heading}"`);
  for (const [from, to] of Object.entries(replacements)) {
    expect(recipe.includes(from), `the recipe for ${heading} contains ${from}`);
    recipe = recipe.replaceAll(from, to);
  }
  return `${recipe}\n`;
}
