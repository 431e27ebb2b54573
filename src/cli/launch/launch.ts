// Starts a bundled program from its code cache. bin/ calls this file, which is compiled at every
// start and must therefore stay small. docs/internals/adr/0034-code-cache.md has the reasons.
import { readFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { Script } from 'node:vm';
import { describeOldNode } from '../../base/index.ts';
import { CodeCache, findCacheDirectory } from './code-cache.ts';

/** The exports of a bundle. */
type Program = {
  /** Nothing is saved after `onStarted`, so the program may then change the V8 flags. */
  readonly run: (argv: readonly string[], onStarted?: () => void) => Promise<void>;
  /** Returns the command that the arguments select: one of a fixed set of names. */
  readonly nameCommand: (argv: readonly string[]) => string;
};

/** A program that is still running saves its code now, before V8 discards what it no longer calls. */
const saveAfterMs = 1000;
/** The status with which Node exits if a top-level `await` never settles. */
const unsettledStatus = 13;

/** The commands of `createQuickProgram`. */
export const quickCommands = 'put cat ls rm watch lock add set get del find nop'.split(' ');

/** Returns true if the command is certainly in the small bundle. The full one can run any. */
function isQuick([word = '', ...rest]: readonly string[]): boolean {
  if (/^(?:-a|--address)$/.test(word)) return isQuick(rest.slice(1));
  return /^(?:-a=|--address=|--json$)/.test(word) ? isQuick(rest) : quickCommands.includes(word);
}

function selectBundle(name: string, argv: readonly string[]): string {
  if (name === 'doozer') return isQuick(argv) ? 'doozer-quick' : name;
  return argv[argv[0] === 'as-etcd' ? 1 : 0] === 'copier' ? 'copier' : name;
}

/** Runs a bundle `dist/lib/NAME-program.cjs`. */
export function launch(name: 'doozer' | 'doozerd', argv: readonly string[]): void {
  const oldNode = describeOldNode(process.versions);
  if (oldNode !== null) {
    process.stderr.write(`${oldNode}\n`);
    // To scripts, 1 means a missing file, and a unit restarts after it.
    process.exit(2);
  }
  // This file is bundled as CommonJS.
  const path = require.resolve(`./${selectBundle(name, argv)}-program.cjs`);
  // Other runtimes have other caches, and Windows has no owners and modes to verify.
  const { bun, deno } = process.versions;
  const isSupported = (bun ?? deno) === undefined && process.platform !== 'win32';
  const directory = isSupported ? findCacheDirectory(process.env) : null;
  const finished =
    directory === null ? (require(path) as Program).run(argv) : runCached(path, directory, argv);
  const reportUnsettled = (): void => {
    process.exitCode ??= unsettledStatus;
  };
  process.once('beforeExit', reportUnsettled);
  void finished.then(() => process.off('beforeExit', reportUnsettled));
}

function runCached(path: string, directory: string, argv: readonly string[]): Promise<void> {
  const source = readWrapped(path);
  const cache = new CodeCache(directory, path, source);
  const cached = cache.read();
  // The bundle is ASCII.
  const script = new Script(source.toString('latin1'), {
    filename: path,
    cachedData: cached?.data,
  });
  for (const bytes of [source, cached?.data]) free(bytes);
  const loaded = { exports: {} as Program };
  script.runInThisContext()(loaded, require, path, dirname(path));
  const program = loaded.exports;

  const uses = new Set(script.cachedDataRejected ? [] : cached?.uses);
  const save = (stage: 'started' | 'running' | 'succeeded' | 'failed'): void => {
    clearTimeout(timer);
    process.off('exit', saveAtExit);
    const use = `${program.nameCommand(argv)} ${stage}`;
    // The new data also contains the code that was read from the cache.
    if (!uses.has(use)) cache.write([...uses.add(use)], () => script.createCachedData());
  };
  const saveAtExit = (status: number): void => save(status === 0 ? 'succeeded' : 'failed');
  const timer = setTimeout(() => save('running'), saveAfterMs).unref();
  process.on('exit', saveAtExit);
  return program.run(argv, () => save('started'));
}

/** Reads the bundle into a function's text, so that V8 need not copy it to join the parts. The wrapper adds no line. */
function readWrapped(path: string): Buffer {
  const parts = [
    Buffer.from('(function (module, require, __filename, __dirname) {'),
    readFileSync(path),
    Buffer.from('\n})'),
  ];
  const wrapped = Buffer.concat(parts);
  free(parts[1]);
  return wrapped;
}

/** An idle process may never collect these megabytes. A small buffer shares its memory with others. */
function free(bytes: Buffer | undefined): void {
  if (bytes !== undefined && bytes.length > Buffer.poolSize)
    (bytes.buffer as ArrayBuffer).transfer(0);
}
