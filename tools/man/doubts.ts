// The section of doozer(1) that lists every doubt.
import { listDoubts } from '../../src/cli/index.ts';
import { type Doubt, doubts } from '../../src/operations/index.ts';
import { bold, definition, fillParagraph } from './roff.ts';

const introduction = `A command refuses if it suspects a mistake. Each of these options lifts one such doubt,
in the commands that follow it.`;

function formatItems(name: string, { when, forced = [], commands = [] }: Doubt): string[] {
  const byOption = Map.groupBy([...forced, ...commands], (command) => {
    const doubt = listDoubts(command).find((one) => one.name === name);
    const isAlsoForced = doubt?.isLiftedByForce && doubt.advice !== '--force';
    return `${doubt?.advice}${isAlsoForced ? ', or --force' : ''}`;
  });
  return [...byOption].map(([option, names]) =>
    definition(bold(option), `${names.join(', ')}: proceed even if ${when}.`),
  );
}

export function formatDoubts(): string {
  const items = Object.entries(doubts).flatMap(([name, doubt]) => formatItems(name, doubt));
  return [fillParagraph(introduction), ...items].join('\n');
}
