// Runs the commands of docs/tutorial.md in one shell, against real nodes on free ports.
import { mkdtempSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { freePorts } from '../../firedrills/support/processes.ts';
import { startShell } from './shell.ts';

const tutorialPorts = ['8046', '8047', '8048'];
/** Read-only commands whose output depends on background processes. The test repeats them. */
const polledCommand = /^(doozer status|cat )/;
const savedProgram = /Save this as `(.+?)`:\n\n```js\n(.*?)^```/gms;
const pollTimeoutMs = 45_000;

/** Returns each `$` line of the `console` blocks, with the output shown below it. */
function parseSteps(page: string) {
  return [...page.matchAll(/^```console\n(.*?)^```/gms)]
    .flatMap(([, block = '']) => block.split(/^\$ /m).slice(1))
    .map((step) => {
      const [command = '', ...output] = step.trimEnd().split('\n');
      return { command, output };
    });
}

/** Matches the shown output with any node ids and revisions. A line `...` matches any lines. */
function outputPattern(lines: readonly string[]): RegExp {
  const patterns = lines.map((line) => {
    if (line === '...') return '(?:.*\\n)*';
    const escaped = line.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&');
    return `${escaped.replace(/\b[A-Z2-7]{16}\b/g, '\\w+').replace(/\b\d{2,}\b/g, '\\d+')}\\n`;
  });
  return new RegExp(`^${patterns.join('')}$`);
}

it('prints the output that the tutorial shows for each command', async () => {
  const ports = await freePorts(tutorialPorts.length);
  const page = readFileSync('docs/tutorial.md', 'utf8').replace(
    new RegExp(tutorialPorts.join('|'), 'g'),
    (port) => String(ports[tutorialPorts.indexOf(port)]),
  );
  const steps = parseSteps(page);
  expect(steps.length).toBeGreaterThan(20);
  const directory = mkdtempSync(join(tmpdir(), 'doozer-tutorial-'));
  const run = startShell(directory);

  for (const { command, output } of steps) {
    const pattern = outputPattern(output);
    for (const [, name = '', program = ''] of page.matchAll(savedProgram))
      if (command.includes(name)) writeFileSync(join((await run('pwd')).trim(), name), program);
    if (polledCommand.test(command)) {
      await expect
        .poll(() => run(command), { timeout: pollTimeoutMs, message: command })
        .toMatch(pattern);
    } else {
      expect(await run(command), command).toMatch(pattern);
    }
  }

  expect(readdirSync(directory).filter((name) => name.startsWith('tmp.'))).toEqual([]);
}, 180_000);
