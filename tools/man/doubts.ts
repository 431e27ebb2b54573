// The table of doubts in the manual.
import { type Doubt, doubts, listDoubts } from '../../src/cli/index.ts';

export const doubtsPage = 'docs/reference/command-line.md';
const heading = '| Commands | Proceed even if | Option | Also `--force` |';

function formatRows(name: string, { when, forced = [], commands = [] }: Doubt): string[] {
  const byCells = Map.groupBy([...forced, ...commands], (command) => {
    const doubt = listDoubts(command).find((one) => one.name === name);
    const isAlsoForced = doubt?.isLiftedByForce && doubt.advice !== '--force';
    return `\`${doubt?.advice}\` | ${isAlsoForced ? 'Yes ' : ''}|`;
  });
  const condition = when.replaceAll(/--[a-z-]+/g, '`$&`');
  return [...byCells].map(
    ([cells, names]) =>
      `| ${names.map((one) => `\`${one}\``).join(', ')} | ${condition} | ${cells}`,
  );
}

/** Returns the page with a current table. */
export function withDoubtsTable(page: string): string {
  const rows = Object.entries(doubts).flatMap(([name, doubt]) => formatRows(name, doubt));
  const start = page.indexOf(heading);
  const table = [heading, '|---|---|---|---|', ...rows].join('\n');
  return page.slice(0, start) + table + page.slice(page.indexOf('\n\n', start));
}
