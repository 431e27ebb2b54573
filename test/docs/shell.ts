import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { rmSync } from 'node:fs';
import { onTestFinished } from 'vitest';
import { codeCacheEnv } from '../../tools/lib/files.mjs';
import { until } from '../support/until.ts';

const endMarker = '<end of output>';

/** Starts bash, and returns a function that runs a command in it and resolves with the output. */
export function startShell(directory: string) {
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
