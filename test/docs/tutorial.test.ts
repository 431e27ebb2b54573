// Runs the commands of docs/tutorial.md in one shell, against real nodes on free ports.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { freePorts } from '../../firedrills/support/processes.ts';
import { codeCacheEnv } from '../../tools/files.mjs';
import { until } from '../support/until.ts';

const tutorialPorts = ['8046', '8047', '8048'];
const endMarker = '<end of output>';
/** Read-only commands whose output depends on background processes. The test repeats them. */
const polledCommand = /^(doozer status|cat )/;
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

/** Starts bash, and returns a function that runs a command in it and resolves with the output. */
function startShell(directory: string) {
  const env = Object.entries(process.env).filter(([name]) => !name.startsWith('DOOZER_'));
  // The shell leads a process group, so that a failed test can kill the background nodes too.
  const shell = spawn('bash', {
    detached: true,
    env: { ...Object.fromEntries(env), ...codeCacheEnv, TMPDIR: directory, no_proxy: '127.0.0.1' },
    stdio: ['pipe', 'pipe', 'ignore'],
  });
  onTestFinished(async () => {
    if (shell.pid !== undefined && shell.exitCode === null) {
      process.kill(-shell.pid, 'SIGKILL');
      await once(shell, 'exit');
    }
    rmSync(directory, { recursive: true, force: true, maxRetries: 3 });
  });
  let received = '';
  shell.stdout.on('data', (chunk: Buffer) => {
    received += chunk.toString();
  });
  return async (command: string) => {
    shell.stdin.write(`{ ${command}\n} </dev/null 2>&1; echo '${endMarker}'\n`);
    await until(() => received.includes(endMarker), command);
    const [output = ''] = received.split(endMarker);
    received = '';
    // bash reports the killed leader during whichever command happens to be running.
    const text = output.replace(/^bash: .* Killed.*\n/m, '').trim();
    return text === '' ? '' : `${text}\n`;
  };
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
