// @slow
// Runs the commands of the first two pages of the manual in a shell, against real nodes on free ports.
import { execSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { expect, it } from 'vitest';
import { freePorts } from '../../firedrills/support/processes.ts';
import { createNpmEnv } from '../../tools/lib/npm-env.mjs';
import { hasPrograms } from '../support/programs.ts';
import { startShell } from './shell.ts';

const tutorialPorts = ['8046', '8047', '8048', '3001', '3002'];
/** Read-only commands whose output depends on background processes. The test repeats them. */
const polledCommand = /^(doozer (status|find)|cat |grep )/;
const savedProgram = /Save this as `(.+?)`:\n\n```ts\n(.*?)^```/gms;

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

/** Creates the project that the tutorial's `npm install` would. */
function createProject(): string {
  const directory = mkdtempSync(join(tmpdir(), 'doozer-tutorial-'));
  const modules = join(directory, 'node_modules');
  mkdirSync(join(modules, '.bin'), { recursive: true });
  symlinkSync(resolve('.'), join(modules, 'doozer'));
  symlinkSync(resolve('node_modules/zod'), join(modules, 'zod'));
  const [init] = /npm init .*/.exec(readFileSync('docs/tutorial.md', 'utf8'))!;
  execSync(init, { cwd: directory, env: createNpmEnv() });
  for (const name of ['doozer', 'doozerd'])
    symlinkSync(resolve(`bin/${name}.js`), join(modules, '.bin', name));
  return directory;
}

it.runIf(hasPrograms('bash', 'curl')).each(['docs/tutorial.md', 'docs/first-service.md'])(
  'prints the output that %s shows for each command',
  async (path) => {
    const ports = await freePorts(tutorialPorts.length);
    const page = readFileSync(path, 'utf8')
      .replace('unset DOOZER_URI', 'export DOOZER_URI=127.0.0.1:8046')
      .replace(new RegExp(tutorialPorts.join('|'), 'g'), (port) =>
        String(ports[tutorialPorts.indexOf(port)]),
      );
    const steps = parseSteps(page);
    expect(steps.length).toBeGreaterThan(10);
    const directory = createProject();
    for (const [, name, program] of page.matchAll(savedProgram))
      writeFileSync(join(directory, name), program);
    const run = startShell(directory);
    await run(`cd ${directory}; PATH=$PWD/node_modules/.bin:$PATH`);

    for (const { command, output } of steps) {
      const pattern = outputPattern(output);
      if (polledCommand.test(command)) {
        await expect.poll(() => run(command), { message: command, interval: 500 }).toMatch(pattern);
      } else {
        expect(await run(command), command).toMatch(pattern);
      }
    }
  },
);
