import { execFile, execFileSync } from 'node:child_process';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { createNpmEnv } from '../../../tools/lib/npm-env.mjs';
import { isNightly, isQuick } from '../../support/scale.ts';

/** The exit code and output of a command. */
type CommandResult = { readonly code: number; readonly out: string; readonly err: string };

const top = fileURLToPath(new URL('../../../', import.meta.url));
const inTop = (...path: string[]): string => join(top, 'node_modules', ...path);

/**
 * An empty user project, with doozer installed from the archive that `npm publish` would create. It
 * needs no network, because the dependencies are copied from this repository first.
 */
export class Project {
  readonly folder = mkdtempSync(join(tmpdir(), 'doozer-package-'));

  /** Installs the current build. */
  async install(): Promise<void> {
    this.write('package.json', JSON.stringify({ name: 'user', private: true, type: 'module' }));
    this.#copyDependencies();
    if (isQuick) this.#copyPackage();
    else await this.#installArchive();
    // Only the compiler and the examples need these.
    for (const name of ['@types/node', 'undici-types', 'zod', 'valibot'])
      this.#copy(`node_modules/${name}`);
  }

  /** Installs the archive of `doozer-client` instead. */
  async installClient(): Promise<void> {
    this.write('package.json', JSON.stringify({ name: 'user', private: true, type: 'module' }));
    await this.#installArchive(join(top, 'dist', 'client'));
    for (const name of ['@types/node', 'undici-types', 'zod']) this.#copy(`node_modules/${name}`);
  }

  write(file: string, text: string): void {
    mkdirSync(dirname(join(this.folder, file)), { recursive: true });
    writeFileSync(join(this.folder, file), text);
  }

  /** Runs a script in the project. */
  run(file: string, ...args: string[]): Promise<CommandResult> {
    return command(this.folder, process.execPath, [file, ...args]);
  }

  /**
   * Type-checks `files` in strict mode, including doozer's own declarations, with the globals of
   * Node or of a browser.
   */
  compile(
    files: readonly string[],
    module: 'nodenext' | 'bundler',
    environment: 'node' | 'browser',
  ): Promise<CommandResult> {
    const names =
      module === 'nodenext'
        ? ['--module', 'nodenext', '--moduleResolution', 'nodenext']
        : ['--module', 'esnext', '--moduleResolution', 'bundler'];
    const strict = ['--strict', '--exactOptionalPropertyTypes', '--noUncheckedIndexedAccess'];
    const globals =
      environment === 'node' ? ['--types', 'node', '--lib', 'es2023'] : ['--lib', 'es2023,dom'];
    const options = ['--target', 'es2023', '--noEmit', '--skipDefaultLibCheck', ...globals];
    // test/released/programs.test.ts always uses both compilers.
    const tsc = inTop(isNightly ? 'typescript' : 'typescript-7', 'bin', 'tsc');
    return this.run(tsc, ...names, ...strict, ...options, ...files);
  }

  remove(): void {
    rmSync(this.folder, { recursive: true, force: true });
  }

  async #installArchive(source = top): Promise<void> {
    const pack = [join(top, 'tools', 'lib', 'pack.mjs'), this.folder, source];
    const archive = (await must(command(top, process.execPath, pack))).trim();
    const flags = ['--offline', '--ignore-scripts', '--no-audit', '--no-fund'];
    const cache = ['--cache', join(this.folder, '.cache')];
    await must(command(this.folder, 'npm', ['install', ...flags, ...cache, archive]));
  }

  /** Copies what package.json lists, because npm needs 15 s of CPU time to pack and unpack it. */
  #copyPackage(): void {
    const { bin, files } = JSON.parse(readFileSync(join(top, 'package.json'), 'utf8'));
    const modules = join(this.folder, 'node_modules');
    for (const path of ['package.json', ...files.filter((path) => !path.includes('*'))])
      this.#copy(path, join('node_modules', 'doozer', path));
    for (const [name, file] of Object.entries(bin))
      symlinkSync(join(modules, 'doozer', file), join(modules, '.bin', name));
  }

  /** Copies the production dependencies in the lock file, and the `.bin` links that npm expects. */
  #copyDependencies(): void {
    const lock: unknown = JSON.parse(readFileSync(join(top, 'package-lock.json'), 'utf8'));
    const { packages } = lock as { packages: Record<string, { readonly dev?: boolean }> };
    for (const [path, { dev }] of Object.entries(packages)) {
      if (path !== '' && dev !== true && existsSync(join(top, path))) this.#copy(path);
    }
    const commands = join(this.folder, 'node_modules', '.bin');
    mkdirSync(commands);
    for (const name of readdirSync(inTop('.bin'))) {
      const target = readlinkSync(inTop('.bin', name));
      if (existsSync(join(commands, target))) symlinkSync(target, join(commands, name));
    }
  }

  #copy(path: string, target = path): void {
    const parent = dirname(join(this.folder, target));
    mkdirSync(parent, { recursive: true });
    execFileSync('cp', ['-R', join(top, path), parent]);
  }
}

function command(
  directory: string,
  program: string,
  args: readonly string[],
): Promise<CommandResult> {
  return new Promise((resolve) => {
    execFile(program, args, { cwd: directory, env: createNpmEnv() }, (error, out, err) => {
      resolve({ code: error === null ? 0 : Number(error.code ?? 1), out, err });
    });
  });
}

async function must(running: Promise<CommandResult>): Promise<string> {
  const { code, err, out } = await running;
  if (code !== 0) throw new Error(`Cannot install the package: ${out}${err}`);
  return out;
}
