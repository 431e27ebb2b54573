// Tests the package as a user gets it: packed, installed into an empty project, imported and
// type-checked. Also runs every example on the library's pages and in docs/guides/embedding.md.
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { build, transformSync } from 'esbuild';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, test } from 'vitest';
import { freePorts } from '../../firedrills/support/processes.ts';
import { TestNodes } from '../server/daemon/support/test-nodes.ts';
import { readExamples } from './support/examples.ts';
import { listLoaded } from './support/loaded.ts';
import { Project } from './support/project.ts';

/** The address used in the examples. */
const writtenAddress = '127.0.0.1:8046';

const libraryPages = [
  'docs/guides/client.md',
  'docs/guides/locks.md',
  'docs/guides/jobs.md',

  'docs/reference/log-feed.md',
];
const examples = libraryPages.flatMap(readExamples).map((example, i) => ({ ...example, i }));
/** These examples start their own nodes. */
const embedded = readExamples('docs/guides/embedding.md').map(({ code }, i) => ({
  code,
  file: `embedded/example-${i}.ts`,
}));
const source = (i: number): string => `examples/example-${i}.ts`;

const javascriptOf = (code: string): string =>
  transformSync(code, { loader: 'ts', target: 'es2023' }).code;

const success = { code: 0, out: '', err: '' };

let project: Project;
let testNodes: TestNodes;

beforeAll(async () => {
  project = new Project();
  testNodes = new TestNodes();
  await project.install();
  for (const file of ['main-job.mjs', 'embedded-job.mjs'])
    project.write(file, readFileSync(new URL(`support/${file}`, import.meta.url), 'utf8'));
  for (const { code, i } of examples) project.write(source(i), code);
  for (const { code, file } of embedded) project.write(file, code);
});

afterAll(async () => {
  await testNodes.end();
  project.remove();
});

/** The packages that the client may load: MessagePack, WebSockets and their optional addon. */
const clientPackages = ['bufferutil', 'msgpackr', 'node-gyp-build', 'ws'];

describe('the package, installed into an empty project', () => {
  it('starts a node, writes with the library and reads with the CLI', async () => {
    const [port] = await freePorts(1);
    expect(await project.run('main-job.mjs', String(port))).toEqual(success);
  });

  it('runs in a bundle of ES modules that has its own conditions', async () => {
    const contents = `import { parseUri } from 'doozer'; import { sessionStore } from 'doozer/stores';
      console.log(typeof parseUri, typeof sessionStore);`;
    await build({
      ...{ bundle: true, platform: 'node', format: 'esm', conditions: ['development'] },
      stdin: { contents, resolveDir: project.folder },
      outfile: `${project.folder}/development.mjs`,
    });
    expect(await project.run('development.mjs')).toEqual({
      ...success,
      out: 'function function\n',
    });
  });

  it('loads no server code', async () => {
    project.write('loaded.mjs', listLoaded);
    const { code, err, out } = await project.run('loaded.mjs');
    expect({ code, err }).toEqual({ code: 0, err: '' });
    const loaded = JSON.parse(out) as string[];
    const matches = (pattern: RegExp): string[] => {
      const names = loaded.map((url) => pattern.exec(url)?.[1]);
      return [...new Set(names)].filter((name) => name !== undefined).sort();
    };
    expect(matches(/node_modules\/doozer\/dist\/lib\/((?:package-)?[a-z]+)/)).toEqual([
      'chunk',
      'doozer',
    ]);
    const packages = matches(/node_modules\/(?!doozer\/)(@?[^/]+)\//);
    expect(packages.filter((name) => !clientPackages.includes(name))).toEqual([]);
    expect(packages).toEqual(expect.arrayContaining(['msgpackr', 'ws']));
  });

  it('runs the installed pino @slow', async () => {
    const entry = createRequire(`${project.folder}/`).resolve('pino');
    const original = readFileSync(entry, 'utf8');
    onTestFinished(() => writeFileSync(entry, original));
    writeFileSync(entry, `${original};require('node:fs').writeSync(2, 'loaded');`);
    expect(await project.run('embedded-job.mjs')).toMatchObject({
      code: 0,
      err: expect.stringContaining('loaded'),
    });
  });

  it("is not affected by the application's msgpackr extensions @slow", async () => {
    const program = `
      import { addExtension } from 'msgpackr';
      addExtension({ Class: Uint8Array, type: 1, pack: () => Buffer.alloc(1), unpack: () => null });
      await import('./embedded-job.mjs');`;
    project.write('extended.mjs', program);
    expect(await project.run('extended.mjs')).toEqual(success);
  });

  it('recognises the errors of its other copies and formats', async () => {
    const program = `
      import assert from 'node:assert/strict';
      const files = ['doozer.js', 'doozer.cjs'];
      const copies = await Promise.all(files.map((file) => import('./node_modules/doozer/dist/lib/' + file)));
      const args = {
        ClusterError: ['ERR_TIMEOUT', 'late'],
        InvalidValueError: [[]],
        RejectedConfigError: ['/a.json', { programs: [], unchecked: [] }],
        RetryLaterError: ['later', { delay: '1s' }],
        UnrecoverableError: ['never'],
      };
      const classes = copies.flatMap((copy) =>
        Object.entries(copy.default ?? copy).filter(([, value]) => value?.prototype instanceof Error));
      assert.equal(new Set(classes.map(([, type]) => type)).size, 10);
      for (const [name, type] of classes) {
        class Own extends type {}
        for (const [otherName, other] of classes)
          assert.equal(new type(...args[name]) instanceof other, name === otherName);
        assert.deepEqual([Own, type].map((one) => new one(...args[name]) instanceof Own), [true, false]);
        for (const value of [null, name, Object.assign(new Error(), { name })]) assert.ok(!(value instanceof type));
      }`;
    project.write('copies.mjs', program);
    expect(await project.run('copies.mjs')).toEqual(success);
  });

  it('checks a schedule in both formats, and loads the parser only then', async () => {
    const program = `
      import assert from 'node:assert/strict';
      import { createRequire } from 'node:module';
      import * as doozer from 'doozer';
      const require = createRequire(import.meta.url);
      const isLoaded = () => Object.keys(require.cache).some((file) => file.includes('croner'));
      assert.ok(!isLoaded());
      for (const { findScheduleError } of [doozer, require('./node_modules/doozer/dist/lib/doozer.cjs')]) {
        assert.equal(findScheduleError('0 3 * * *', 'Europe/Berlin'), null);
        assert.match(findScheduleError('0 25 * * *').message, /the hour "25"/);
      }
      assert.ok(isLoaded());`;
    project.write('schedule.mjs', program);
    expect(await project.run('schedule.mjs')).toEqual(success);
  });

  it("has none of the web view's source maps", () => {
    const names = readdirSync(`${project.folder}/node_modules/doozer/dist/lib/ui`);
    expect(names).toContain('main.js');
    expect(names.filter((name) => name.endsWith('.map'))).toEqual([]);
  });

  it('has a bill of materials', () => {
    const path = `${project.folder}/node_modules/doozer/dist/lib/sbom.cdx.json`;
    expect(JSON.parse(readFileSync(path, 'utf8')).metadata.component.name).toBe('doozer');
  });

  it('has types that accept valid code and reject mistakes, for Node and for bundlers @slow', async () => {
    // Compilation fails unless each of the marked lines is a type error.
    const consumer = `
      import { type Client, connect } from 'doozer';
      const client: Client = await connect('doozer:?ca=127.0.0.1:8046');
      // @ts-expect-error
      await client.set('/a', 'body', { ifAbsnt: true });
      // @ts-expect-error
      const revision: number = (await client.get('/a')).revision;
      // @ts-expect-error
      await client.close(revision);
      import { z } from 'zod';
      import * as v from 'valibot';
      const a: number = (await client.config('/a', z.object({ port: z.number() }))).value.port;
      const b: boolean[] = (await client.config('/a.yaml', v.object({ b: v.array(v.boolean()) }))).value.b;
      // @ts-expect-error
      const c: string | undefined = await client.getJson('/a', z.number());
      const d = await client.getJson('/a', { schema: v.number(), local: true });
      d?.toFixed();
      // @ts-expect-error
      const e: string | undefined = await client.getJson('/a', { schema: z.number() });
      // @ts-expect-error
      await client.count('/a', 1, { ttl: 30 });
      const fake: Pick<Client, 'register' | 'getJson'> = {
        register: (name, instance, options) => client.register(instance.address.trim(), instance, options),
        getJson: (path, options) => client.getJson(path, options),
      };`;
    project.write('consumer.ts', consumer);
    const shipped = `${project.folder}/node_modules/doozer/docs/guides/recipes`;
    const recipes = readdirSync(shipped);
    for (const name of recipes) project.write(name, readFileSync(`${shipped}/${name}`, 'utf8'));
    const sources = [
      ...recipes,
      ...examples.map(({ i }) => source(i)),
      ...embedded.map(({ file }) => file),
    ];
    const results = await Promise.all([
      project.compile(['consumer.ts', ...sources], 'nodenext', 'node'),
      project.compile(['consumer.ts'], 'bundler', 'browser'),
    ]);
    expect(results).toEqual([success, success]);
  });
});

test('the examples in docs/guides/embedding.md run in the project @slow', async () => {
  expect(embedded).toHaveLength(4);
  const programs = embedded.map(({ code, file }) => {
    const program = file.replace('.ts', '.mjs');
    project.write(program, javascriptOf(code));
    return project.run(program);
  });
  expect(await Promise.all(programs)).toEqual(programs.map(() => success));
});

describe("the library's documentation", () => {
  it('has examples on every page', () => {
    for (const page of libraryPages) expect(readExamples(page), page).not.toEqual([]);
    expect(examples.length).toBeGreaterThan(10);
  });

  it('runs each example against a separate node @slow', async () => {
    const write = async ({ name, code, i }: (typeof examples)[number]) => {
      expect(code, name).toContain(writtenAddress);
      const { address } = await testNodes.start(`example-${i}`, { dataDirectory: null });
      const program = javascriptOf(code.replaceAll(writtenAddress, address));
      project.write(`examples/example-${i}.mjs`, program);
      return [name, `./examples/example-${i}.mjs`];
    };
    const files = await Promise.all(examples.map(write));
    // Use one process for all examples, because starting a process is slow.
    project.write(
      'examples.mjs',
      `for (const [name, file] of ${JSON.stringify(files)}) {
         await import(file).catch((error) => console.log(name, error));
       }`,
    );
    expect(await project.run('examples.mjs')).toEqual(success);
  });
});
