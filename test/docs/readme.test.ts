// Runs the examples of the README against the cluster of `npm start`, on free ports.
import { cpSync, mkdtempSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { expect, it } from 'vitest';
import { freePorts } from '../../firedrills/support/processes.ts';
import { hasPrograms } from '../support/programs.ts';
import { startShell } from './shell.ts';

const writtenPorts = ['8046', '8047', '8048', '8045', '8000', '8001', '8002', '8003', '2379'];

/** Creates a built clone whose `npm start` uses other ports. */
function createClone(withFreePorts: (path: string) => string): string {
  const clone = mkdtempSync(join(tmpdir(), 'doozer-readme-'));
  for (const name of ['bin', 'dist', 'src', 'node_modules'])
    symlinkSync(resolve(name), join(clone, name));
  for (const name of ['package.json', 'tools/lib/files.mjs', 'tools/lib/tether.mjs'])
    cpSync(name, join(clone, name));
  writeFileSync(join(clone, 'tools/start.mjs'), withFreePorts('tools/start.mjs'));
  writeFileSync(join(clone, 'tools/lib/ensure.mjs'), 'export const ensureBuilt = () => {};');
  return clone;
}

/** Starts the cluster, and returns the README's examples with a shell to run them in. */
async function startCluster() {
  const ports = await freePorts(writtenPorts.length);
  const withFreePorts = (path: string) =>
    readFileSync(path, 'utf8').replace(new RegExp(writtenPorts.join('|'), 'g'), (port) =>
      String(ports[writtenPorts.indexOf(port)]),
    );
  const [, aliases, program, apply, change, replace, undo] = Array.from(
    withFreePorts('README.md').matchAll(/^```\w+\n(.*?)^```/gms),
    ([, block]) => block,
  );
  const clone = createClone(withFreePorts);
  const run = startShell(clone);
  const eventually = (command: string, interval = 250) =>
    expect.poll(() => run(command), { interval });
  const [first, , killed, spare] = ports.map((port) => `127.0.0.1:${port}`);

  await run('shopt -s expand_aliases');
  await run(aliases);
  await run(`cd ${clone}; export DOOZER_URI=${first}; node tools/start.mjs >start.log 2>&1 &`);
  await eventually('cat start.log').toContain('with 3 voters');

  const examples = { program, apply, change, replace, undo };
  const killNode = async () =>
    expect(await run(replace.replace(/^sleep .*/ms, ''))).toMatch(/^\d+\n$/);
  return { ...examples, clone, eventually, killed, killNode, run, spare };
}

it.runIf(hasPrograms('bash'))(
  'keeps writing after a node is killed, as the README says',
  async () => {
    const { killNode, run } = await startCluster();
    await killNode();
    await run('kill $(jobs -pr); wait');
  },
);

// These examples start a dozen programs.
it.runIf(hasPrograms('bash'))(
  'replaces a node, runs the program and undoes a deletion as the README says @slow',
  async () => {
    const {
      apply,
      change,
      clone,
      eventually,
      killed,
      killNode,
      program,
      replace,
      run,
      spare,
      undo,
    } = await startCluster();
    await killNode();

    expect(await run(apply)).toContain('+ greeting: "hello"');
    writeFileSync(join(clone, 'greeter.ts'), program);
    // The second copy runs in a project of its own.
    await run(
      `mkdir -p own/node_modules; ln -s ${clone} own/node_modules/doozer; cp greeter.ts own`,
    );
    writeFileSync(join(clone, 'own/package.json'), '{ "name": "own", "type": "module" }');
    const startGreeter = (log: string, directory = '.') =>
      run(`node ${directory}/greeter.ts >${log} 2>&1 & echo $!`);
    const holder = Number(await startGreeter('first.log'));
    await eventually('cat first.log').toContain(`hello from process ${holder}`);
    const waiter = Number(await startGreeter('second.log', 'own'));
    await eventually('cat second.log').toContain('waiting');
    expect(await run(change)).toContain('not written: 2 of 2 programs reject it');
    await eventually('cat first.log').toContain('bonjour');
    expect(await run('cat second.log')).toBe('waiting for the lock\n');
    process.kill(holder, 'SIGTERM');

    expect(await run(undo)).toMatch(/doozer undo .*\nEUR\n$/s);

    await eventually('cat second.log').toContain(`bonjour from process ${waiter}`);
    const members = replace.trimEnd().split('\n').at(-1);
    // Each poll starts a program, and the replacement takes ten seconds.
    await eventually(members, 2000).toMatch(new RegExp(`${spare} +(leader|voter|follower)`));
    expect(await run(members)).not.toContain(killed);
    await run('kill $(jobs -pr); wait');

    await run('node tools/start.mjs >restart.log 2>&1 &');
    await eventually('cat restart.log').toContain('with 3 voters');
    expect(await run(`doozer cat /shop/currency --address ${spare}`)).toBe('EUR\n');
    await run('kill $(jobs -pr); wait');
  },
);
