// The machines of the drill. Each has its own directory, and each server its own network namespace.
import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { quoteForShell } from '../../src/base/index.ts';
import type { Network } from '../support/network.ts';
import { type Scratch, top } from '../support/processes.ts';
import { Program } from '../support/programs.ts';
import type { CommandResult } from '../support/subprocess.ts';
import { expect } from '../support/wait.ts';

/** The shortest that a node accepts. */
export const certificateLifetimeMs = 30_000;
const commandTimeoutMs = 120_000;

/** Returns the one shell block of a page of the manual that contains `text`. */
export const readCommands = (page: string, text: string): string => readBlock(page, 'sh', text);

export function readBlock(page: string, language: string, text: string): string {
  const pattern = new RegExp(`^\`{3}${language}\\n(.*?)^\`{3}$`, 'gms');
  const blocks = readFileSync(join(top, 'docs', page), 'utf8').matchAll(pattern);
  const [block, ...more] = Array.from(blocks, ([, body = '']) => body).filter((body) =>
    body.includes(text),
  );
  if (block === undefined || more.length > 0)
    throw new Error(`docs/${page} must have exactly one ${language} block with "${text}"`);
  return block;
}

/** A machine is a directory name, or for a server the last number of its address. */
type MachineName = string | number;

export class Site {
  readonly #scratch: Scratch;
  readonly #network: Network;
  readonly #path: string;
  readonly bucketEnv;

  constructor(scratch: Scratch, network: Network) {
    this.#scratch = scratch;
    this.#network = network;
    const bin = this.directory('bin');
    for (const name of ['doozer', 'doozerd']) {
      const command = [process.execPath, join(top, 'bin', `${name}.js`)].map(quoteForShell);
      writeFileSync(join(bin, name), `#!/bin/sh\nexec ${command.join(' ')} "$@"\n`, {
        mode: 0o755,
      });
    }
    this.#path = `${bin}${delimiter}${process.env['PATH']}`;
    this.bucketEnv = {
      AWS_ENDPOINT_URL: `http://${network.hubIp}:9000`,
      AWS_REGION: 'us-east-1',
      AWS_ACCESS_KEY_ID: 'drill',
      AWS_SECRET_ACCESS_KEY: randomBytes(12).toString('hex'),
      AWS_EC2_METADATA_DISABLED: 'true',
    };
  }

  directory(machine: MachineName): string {
    const path = join(this.#scratch.folder, typeof machine === 'number' ? `m${machine}` : machine);
    mkdirSync(path, { recursive: true });
    return path;
  }

  read(machine: MachineName, file: string): string {
    return readFileSync(join(this.directory(machine), file), 'utf8');
  }

  write(machine: MachineName, file: string, text: string): void {
    writeFileSync(join(this.directory(machine), file), text, { mode: 0o600 });
  }

  /** Runs shell commands until one fails. */
  try(machine: MachineName, script: string, env = {}): Promise<CommandResult> {
    const [command = '', ...args] = this.#shell(machine, script);
    const options = { ...this.#options(machine, env), timeout: commandTimeoutMs };
    return new Promise((resolve) => {
      const child = execFile(command, args, options, (_, stdout, stderr) =>
        resolve({ status: child.exitCode, stdout, stderr }),
      );
      child.stdin?.end();
    });
  }

  /** Like `try`, but returns the output. @throws if a command fails. */
  async run(machine: MachineName, script: string, env = {}): Promise<string> {
    const { status, stderr, stdout } = await this.try(machine, script, env);
    expect(status === 0, `"${script.trim()}" succeeds; it printed ${stdout}${stderr}`);
    return stdout;
  }

  /** Gives a server its configuration file, and starts it with the command of the manual. */
  startServer(machine: number, config: string, env = {}): Program {
    this.write(machine, 'prod.yaml', config);
    const script = `exec ${readCommands('operations/first-cluster.md', 'doozerd --config prod.yaml\n')}`;
    const lifetime = { DOOZERD_TLS_LIFETIME: `${certificateLifetimeMs}ms` };
    const options = this.#options(machine, { ...lifetime, ...env });
    return new Program(this.#scratch, `m${machine}`, this.#shell(machine, script), options);
  }

  /** Kills a machine's processes and deletes its files. */
  lose(machine: MachineName): void {
    if (typeof machine === 'number') this.#network.killProcesses(machine - 1);
    rmSync(this.directory(machine), { recursive: true, maxRetries: 5 });
  }

  #shell(machine: MachineName, script: string): string[] {
    const via = typeof machine === 'number' ? this.#network.via(machine - 1) : [];
    return [...via, 'sh', '-ec', script];
  }

  #options(machine: MachineName, env: object) {
    const cwd = this.directory(machine);
    return { cwd, env: { PATH: this.#path, HOME: cwd, ...this.bucketEnv, ...env } };
  }
}
