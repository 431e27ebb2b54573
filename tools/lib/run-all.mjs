// Runs commands in parallel, one per CPU.
import { spawn } from 'node:child_process';
import { availableParallelism } from 'node:os';
import { delimiter, join } from 'node:path';
import { top } from './files.mjs';

const path = [join(top, 'node_modules', '.bin'), process.env.PATH].join(delimiter);

/** Runs a command in the project root and resolves with its exit code and output. */
function runOne(command) {
  return new Promise((resolve) => {
    const began = performance.now();
    const child = spawn(command, { cwd: top, shell: true, env: { ...process.env, PATH: path } });
    const said = [];
    child.stdout.on('data', (chunk) => said.push(chunk));
    child.stderr.on('data', (chunk) => said.push(chunk));
    child.on('error', (error) => said.push(Buffer.from(`${error.message}\n`)));
    child.on('close', (code) => {
      const seconds = ((performance.now() - began) / 1000).toFixed(1);
      resolve({ code: code ?? 1, said: Buffer.concat(said).toString(), seconds });
    });
  });
}

/**
 * Runs named commands in parallel and prints the output of each that fails.
 *
 * @param {readonly { name: string, command: string }[]} jobs
 * @returns {Promise<string[]>} the names of the jobs that failed
 */
export async function runAll(jobs) {
  const waiting = [...jobs];
  const failed = [];
  const worker = async () => {
    for (let job = waiting.shift(); job !== undefined; job = waiting.shift()) {
      const { code, said, seconds } = await runOne(job.command);
      if (code !== 0) failed.push(job.name);
      console.log(`${code === 0 ? 'ok    ' : 'FAILED'} ${job.name} (${seconds} s)`);
      if (said.trim() !== '' && code !== 0) console.log(said.trimEnd());
    }
  };
  await Promise.all(Array.from({ length: Math.min(jobs.length, availableParallelism()) }, worker));
  return failed;
}
