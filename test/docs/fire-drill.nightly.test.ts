// Types the commands of the original doozer's fire drill into a shell, against real nodes on free ports.
import { mkdtempSync, readFileSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { expect, it } from 'vitest';
import { freePorts } from '../../firedrills/support/processes.ts';
import { hasPrograms } from '../support/programs.ts';
import { startShell } from './shell.ts';

const shownPorts = ['8046', '8047', '8048', '8049', '8000', '8001', '8002', '8004'];

it.runIf(hasPrograms('bash', 'ps', 'awk'))(
  'replaces a stopped node as the drill says',
  async () => {
    const ports = await freePorts(shownPorts.length);
    const page = readFileSync('firedrills/node-failure/drill.md', 'utf8').replace(
      new RegExp(shownPorts.join('|'), 'g'),
      (port) => String(ports[shownPorts.indexOf(port)]),
    );
    // The shell ends its own jobs, as the sixth step does.
    const [start, [watch], stop, replace, resume] = page
      .split(/^\d\. /m)
      .slice(1)
      .map((step) => step.match(/(?<=^ +\$ ).*/gm) ?? []);
    const directory = mkdtempSync(join(tmpdir(), 'doozer-fire-drill-'));
    for (const name of ['doozer', 'doozerd'])
      symlinkSync(resolve(`bin/${name}.js`), join(directory, name));
    const run = startShell(directory);
    await run(`cd ${directory}; PATH=$PWD:$PATH; export DOOZER_URI=127.0.0.1:${ports[0]}`);
    const poll = (command: string) =>
      expect.poll(() => run(command), { message: command, interval: 500 });
    const type = async (commands: string[], voterCount: number): Promise<void> => {
      for (const command of commands) {
        expect(await run(command), command).toMatch(/^(\d+\n)?$/);
        await poll('doozer rev').toMatch(/^\d+\n$/);
      }
      await poll('doozer members | grep -c -w -e voter -e leader').toBe(`${voterCount}\n`);
    };

    await type(start, 3);
    await run(`${watch} >changes &`);
    await poll('doozer touch /before; cat changes').toContain('/before');
    await type(stop, 2);
    await type(replace, 3);
    await type(resume, 4);
    await poll('doozer touch /after; cat changes').toContain('/after');
  },
);
