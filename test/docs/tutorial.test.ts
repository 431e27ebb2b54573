// @slow
// Runs the commands of the first two pages of the manual in a shell, against real nodes on free ports.
import { execFile, execSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';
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

it('takes the service of first-service.md through a week', async () => {
  const directory = createProject();
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  const [[, name, program]] = readFileSync('docs/first-service.md', 'utf8').matchAll(savedProgram);
  writeFileSync(join(directory, name), program);
  const week = `
    import { setTimeout as sleep } from 'node:timers/promises';
    import { startCluster } from 'doozer/node';
    const cluster = await startCluster(1);
    await cluster.advance(\`\${1.5 * 864e5 - (cluster.now() % 864e5)}ms\`); // Noon
    const shop = (await cluster.connect()).namespace('/shop');
    await shop.set('/tenants/acme.yaml', 'price: 4\\nperMinute: 2');
    process.env.DOOZER_URI = cluster.uri;
    void import('./shop.ts');
    while (!(await shop.job('/jobs/invoices').status())) await sleep(20);
    const order = async (key) => {
      const url = \`http://127.0.0.1:\${process.argv[2]}/acme/orders/\${key}\`;
      return (await fetch(url, { method: 'POST', headers: { 'idempotency-key': key } })).status;
    };
    const statuses = [];
    for (let day = 1; day <= 7; day++) {
      statuses.push([await order('first'), await order(\`day\${day}\`), await order('late')].join());
      await cluster.advance('1d');
    }
    statuses.push(await order('first'));
    await cluster.advance('1m');
    const invoices = await shop.walk('/invoices/**').toArray();
    console.log(JSON.stringify({ statuses, euros: invoices.map((file) => parseInt(file.text())) }));
    process.exit();`;
  writeFileSync(join(directory, 'week.mjs'), week);
  const args = ['week.mjs', ...(await freePorts(1)).map(String)];
  const { stdout, stderr } = await promisify(execFile)(process.execPath, args, { cwd: directory });

  const lines = stdout.trim().split('\n');
  expect(JSON.parse(lines.at(-1))).toEqual({
    // The key of the first order expires after the seventh day.
    statuses: ['201,201,429', ...Array(6).fill('200,201,429'), 201],
    euros: [8, 4, 4, 4, 4, 4, 4],
  });
  const shipped = lines.flatMap((line) => /^ships (\w+) for acme$/.exec(line)?.[1] ?? []);
  expect(shipped.join()).toBe('first,day1,day2,day3,day4,day5,day6,day7,first');
  expect(stderr).toBe('');
});
