// What `doozer config` and `undo` say about misspelt settings and paths, rollbacks and secrets.
import { writeFile } from 'node:fs/promises';
import { toStandardJsonSchema } from '@valibot/to-json-schema';
import { type } from 'arktype';
import * as v from 'valibot';
import { expect, onTestFinished, test } from 'vitest';
import { z } from 'zod';
import { libraries } from '../../client/config/libraries.ts';
import { until } from '../../support/until.ts';
import { useRealNode } from '../real-node.ts';

const { client, fill, read, run, terminal } = useRealNode();

const countPrograms = async (path: string): Promise<number> =>
  (await run(`config status ${path} --json`)).output.split('\n').length - 1;

async function follow(path: string, schema) {
  const count = await countPrograms(path);
  const config = await client().config(path, schema, { onError: () => {} });
  onTestFinished(config.close);
  await until(async () => (await countPrograms(path)) > count);
  return config;
}

const runOnTty = (line: string) => run(line, Object.assign(terminal(), { isOutputTty: true }));
const readText = async (path: string) => Buffer.from((await client().get(path)).body).toString();
const unreadLine = (setting: string, similar: string): string =>
  `no program reads ${setting} through its schema; did you mean ${similar}?`;

test.each(['zod', 'valibot', 'wrapped valibot', 'ArkType'])(
  'with %s, a misspelt setting needs --new, and is named with the declared one',
  async (name) => {
    const { array, boolean, number, object, optional, record, string } = libraries[name];
    const schema = object({
      maintenance: optional(boolean()),
      hosts: array(object({ port: optional(number()) })),
      labels: record(string(), string()),
    });
    const path = `/${name.replace(' ', '')}.yaml`;
    await client().set(path, 'hosts:\n  - port: 1\nlabels: {}\nold: 1\n');
    await follow(path, schema);
    const { errors, status } = await run(`config set ${path} maintenence true`);
    expect([status, errors]).toEqual([
      1,
      expect.stringContaining(unreadLine('maintenence', 'maintenance')),
    ]);
    expect(errors).not.toContain('old');
    await run(`config set ${path} maintenence true --new`);
    expect(await readText(path)).toContain('maintenence: true');
    expect((await run(`config set ${path} hosts[0].prot 2 --dry-run`)).errors).toContain(
      unreadLine('hosts[0].prot', 'hosts[0].port'),
    );
    for (const words of ['maintenance true', 'labels.tier web', 'old --remove'])
      expect((await run(`config set ${path} ${words} --dry-run`)).errors).not.toContain('reads');
    expect((await run(`config status ${path}`)).errors).toContain('no program reads old through');
  },
);

test('a misspelt file in a directory is named too', async () => {
  await fill('/directory', { 'db/port': '1' });
  await follow(
    '/directory',
    z.object({ db: z.object({ port: z.number(), pool: z.number().optional() }) }),
  );
  expect((await run('config set /directory db.pol 2')).errors).toContain(
    unreadLine('db.pol', 'db.pool'),
  );
});

test.each([
  ['looseObject', z.looseObject({ a: z.number() })],
  ['a union', z.union([z.object({ a: z.string() }), z.object({ b: z.number().optional() })])],
  ['looseObject of valibot', v.pipe(v.looseObject({ a: v.number() }), v.check(Boolean))],
  [
    'a wrapped looseObject',
    { '~standard': libraries['wrapped valibot'].looseObject({})['~standard'] },
  ],
  ['object of ArkType', type('object')],
])('%s reads any setting', async (_, schema) => {
  await client().set('/open.json', '{"a": 1}');
  const config = await follow('/open.json', schema);
  expect(await run('config set /open.json b 2')).toMatchObject({
    status: 0,
    errors: expect.not.stringContaining('warning'),
  });
  config.close();
  await until(async () => (await countPrograms('/open.json')) === 0);
});

test('no setting is called unread while a program reads it, or cannot tell', async () => {
  await client().set('/mixed.json', '{}');
  await follow('/mixed.json', { '~standard': { validate: (value) => ({ value }) } });
  const offer = async (setting: string) =>
    (await run(`config set /mixed.json ${setting} 1 --dry-run`)).errors;
  expect(await offer('a')).toContain('no program can tell whether it reads the newly added a');
  await follow('/mixed.json', z.object({}));
  await follow(
    '/mixed.json',
    z.object({ db: z.object({ port: z.number() }).partial().optional() }),
  );
  expect(await offer('db.port')).not.toContain('warning');
  expect(await offer('db.prot')).toContain(
    'db.prot is not in the schema of 2 programs, and 1 more cannot tell; did you mean db.port?',
  );
});

test('a path that no program follows names its sibling, and --min-programs refuses it', async () => {
  await client().set('/near/shop.yaml', 'a: 1');
  await follow('/near/shop.yaml', z.object({ a: z.number() }));
  const advice = expect.stringContaining('did you mean /near/shop.yaml? It is followed by');
  for (const line of [
    'apply /near/shop.yml',
    'apply /near/shpo.yaml --force',
    'status /near/shop.yml',
  ])
    expect(await run(`config ${line} --min-programs 1`, 'a: 2')).toMatchObject({
      status: 1,
      errors: advice,
    });
  expect(await run('config set /near/shop.yaml a 2 --min-programs 2')).toMatchObject({
    status: 1,
    errors: expect.stringContaining('not written: 1 program responded, but --min-programs is 2'),
  });
  expect(await read('/near')).toEqual({ 'shop.yaml': 'a: 1' });
  expect((await run('config set /near/shop.yaml a 2 --min-programs 1')).status).toBe(0);
  expect(await run('config apply /near/shop.yml', 'a: 2')).toMatchObject({
    status: 1,
    errors: advice,
  });
  expect((await run('config apply /near/billing.yml', 'a: 2')).errors).not.toContain(
    'did you mean',
  );
});

test.each([
  ['document', '/back.yaml', '/back.yaml', 'name: a'],
  ['directory', '/back', '/back/name', 'a'],
])('the rollback of a %s is checked, and so is an undo', async (_, path, file, body) => {
  const first = await client().set(file, body);
  await run(`config set ${path} workers 4`);
  const second = await client().revision();
  await run(`config set ${path} workers 8`);
  const config = await follow(path, z.object({ workers: z.number() }));
  const latest = await client().stat(file);

  const rejection = expect.stringMatching(/1 of 1 program rejects it.*\n {2}workers: /);
  expect(await run(`config rollback ${path} --to ${first}`)).toMatchObject({
    status: 1,
    errors: rejection,
  });
  expect([await client().stat(file), config.value]).toEqual([latest, { workers: 8 }]);

  const { output, status } = await run(`config rollback ${path} --to ${second}`);
  expect([status, config.value]).toEqual([0, { workers: 4 }]);
  expect(output).toMatch(
    /^- workers: "?8"?\n\+ workers: "?4"?\nrevision \d+ is in use by 1 of 1 program\n$/,
  );
  expect((await run(`undo ${path}`)).output).toContain('(undone)');
  expect((await run(`config rollback ${path} --to ${second}`)).errors).toContain('is unchanged');

  const undone = await run(`undo ${path} --to ${first} --yes`);
  expect([undone.status, undone.errors]).toEqual([1, rejection]);
});

test('a rollback neither deletes a document nor restores an invalid one', async () => {
  const invalid = await client().set('/young.toml', 'a = = 1');
  await client().set('/young.toml', 'a = 1');
  for (const [to, reason] of [
    [invalid - 1, 'did not exist'],
    [invalid, 'was invalid (line 1'],
  ])
    expect(await run(`config rollback /young.toml --to ${to} --force`)).toMatchObject({
      status: 1,
      errors: expect.stringContaining(reason),
    });
  expect((await run('config rollback /young.toml')).errors).toContain('was invalid');
  expect(await readText('/young.toml')).toBe('a = 1');
});

test('a rollback of a directory refuses an empty variable, and a time before most of its files', async () => {
  const first = await client().set('/apps/a/port', '1');
  await fill('/apps', { 'a/port': '2', 'b/port': '3', 'b/host': 'h' });
  for (const [words, reason] of [
    [`/apps/ --to ${first} --force`, 'ends in an empty name'],
    [`/apps/b --to ${first}`, 'deletes all of the selected files'],
  ]) {
    const { errors, status } = await run(`config rollback ${words}`);
    expect([status > 0, errors]).toEqual([true, expect.stringContaining(reason)]);
  }
  expect(await read('/apps')).toEqual({ 'a/port': '2', 'b/port': '3', 'b/host': 'h' });
  expect((await run(`config rollback /apps --to ${first} --force`)).status).toBe(0);
  expect(await read('/apps')).toEqual({ 'a/port': '1' });
});

test('a valibot schema that contains itself accepts a change', async () => {
  const menu = v.object({
    get items() {
      return v.optional(v.array(menu));
    },
  });
  await client().set('/menu.json', '{}');
  await follow('/menu.json', menu);
  expect((await run('config set /menu.json items [{}]')).output).toContain('in use by 1 of 1');
});

test('undo, history and import show what changes, but no secret', async () => {
  const text = (port: number, password: string) =>
    `db:\n  port: ${port}\n  password: ${password}\n`;
  const first = await client().set('/hidden/shop.yaml', text(5432, 'hunter2'));
  await client().set('/hidden/shop.conf', text(5432, 'hunter2'));
  const third = await client().set('/hidden/password', 'hunter2');
  await run('config apply /hidden/shop.yaml --message pooling', text(6432, 'hunter3'));
  await client().set('/hidden/shop.conf', text(6432, 'hunter2'));
  await client().set('/hidden/password', 'hunter3');

  const plan = (await runOnTty(`undo /hidden --to ${third} --dry-run`)).output;
  expect(plan).toContain(
    'revert /hidden/shop.yaml\n  - db.port: 6432\n  + db.port: 5432\n  - db.password: (hidden)',
  );
  expect(plan).toContain('+   port: 5432');
  const piped = (await run(`undo /hidden/shop.yaml --to ${first} --dry-run`)).output;
  expect(piped).toContain('revert /hidden/shop.yaml\n  - db.port: 6432\n');
  expect((await run('history /hidden/shop.yaml')).output).not.toContain('db.port');
  const skipped = (await run(`undo /hidden --change ${third} --dry-run`)).output;
  expect(skipped).toContain('now: "(hidden)"');
  const history = (await runOnTty('history /hidden/shop.yaml')).output;
  expect(history.split('\n')).toEqual([
    expect.stringMatching(/ added db.port: 5432, added db.password: \(hidden\)$/),
    expect.stringMatching(
      / changed db.port from 5432 to 6432, changed db.password \(hidden\) "pooling"$/,
    ),
    '',
  ]);
  const [, last] = (await run('history /hidden/shop.yaml --json')).output.split('\n');
  expect(JSON.parse(last)).toMatchObject({
    settings: ['db.port', 'db.password'],
    message: 'pooling',
  });
  const imported = (await run('import /hidden --dry-run', 'password: hunter4\nport: 1')).output;
  expect(imported).toContain('+ /hidden/password "(hidden, changed)"\n+ /hidden/port "1"');

  const editor = Object.assign(terminal(), {
    runEditor: (_, file: string) => writeFile(file, text(1, 'hunter5')).then(() => 0),
  });
  const { errors } = await run('edit /hidden/shop.yaml', editor);
  expect(errors).toContain('- db.port: 6432\n+ db.port: 1\n');
  expect(plan + piped + skipped + history + imported + errors).not.toContain('hunter');
});

test('the changed lines of undo hide a secret at its YAML anchor', async () => {
  const text = (note: number) => `shared: &pw hunter2\n# note ${note}\npassword: *pw # shared\n`;
  const first = await client().set('/anchor.yaml', text(1));
  await client().set('/anchor.yaml', text(2));
  const { output } = await run(`undo /anchor.yaml --to ${first} --dry-run`);
  expect(output).toContain('shared: &pw (hidden)\n  - # note 2');
});

test('a YAML key keeps its spelling, although it looks like a number', async () => {
  await run('config apply /keys.yaml', '1.10: new\n1.1: old\n007: bond\nnull: none\n');
  expect((await run('config set /keys.yaml ["1.10"] newer')).status).toBe(0);
  expect(await readText('/keys.yaml')).toBe('1.10: newer\n1.1: old\n007: bond\nnull: none\n');
  const { value } = await follow('/keys.yaml', z.any());
  expect(value).toEqual({ '1.10': 'newer', '1.1': 'old', '007': 'bond', null: 'none' });
});

test('a YAML key in hexadecimal, or for a boolean, keeps its spelling', async () => {
  const text = '200: a\nTrue: b\n0x1F: c\n0o17: d\n.inf: e\n1.5: f\n';
  await run('config apply /values.yaml', text);
  expect((await run('config set /values.yaml 0x1F z')).status).toBe(0);
  expect(await readText('/values.yaml')).toBe(text.replace(': c', ': z'));
  const { value } = await follow('/values.yaml', z.any());
  expect(value).toEqual({ 200: 'a', True: 'b', '0x1F': 'z', '0o17': 'd', '.inf': 'e', 1.5: 'f' });
});

test('a YAML key with two readings is found by either', async () => {
  const text = 'base: &b {09: 1}\nworkers: {<<: *b}\nvat: {19.0: a, "07": b, 8: c}\nv: {1.10: d}\n';
  await run('config apply /two.yaml', text);
  for (const name of ['workers.9', 'workers[9]', 'workers["9"]', 'workers.09'])
    expect((await run(`config get /two.yaml ${name}`)).output).toBe('1\n');
  expect((await run('config get /two.yaml vat.7')).status).toBe(1);
  for (const words of ['vat.19 x', 'base["9"] 2', 'v["1.1"] y'])
    await run(`config set /two.yaml ${words}`);
  expect(JSON.parse((await run('config get /two.yaml')).output)).toEqual({
    base: { '09': 2 },
    workers: { '09': 2 },
    vat: { '19.0': 'x', '07': 'b', 8: 'c' },
    v: { '1.10': 'd', 1.1: 'y' },
  });
});

const zodDb = z.object({ db: z.object({ a: z.number() }) });
const valibotDb = v.object({ db: v.object({ a: v.number() }) });
const wrapped = (schema) => ({ '~standard': toStandardJsonSchema(schema)['~standard'] });
const lazy = v.lazy(() => v.object({ b: v.number(), db: v.object({ c: v.number() }) }));

test.each(
  Object.entries({
    looseObject: zodDb.and(z.looseObject({})),
    record: zodDb.and(z.record(z.string(), z.unknown())),
    preprocess: zodDb.and(z.preprocess((all) => ({ all }), z.object({ all: z.any() }))),
    union: zodDb.and(z.union([z.looseObject({}), z.object({ d: z.number() })])),
    nested: zodDb.and(z.looseObject({ db: z.looseObject({}) })).and(z.object({})),
    valibot: v.intersect([valibotDb, v.looseObject({})]),
    lazy: v.intersect([valibotDb, lazy]),
    wrapped: wrapped(v.intersect([valibotDb, v.looseObject({})])),
  }),
)('an intersection reads what either side may read: %s', async (name, schema) => {
  await client().set(`/both/${name}.yaml`, 'db: {a: 1, c: 2}\nb: 3');
  await follow(`/both/${name}.yaml`, schema);
  expect(await run(`config status /both/${name}.yaml`)).toMatchObject({ status: 0, errors: '' });
});

test('neither $schema nor an anchor is called unread, and a suggestion is printed once', async () => {
  const text = '$schema: s\nx-defaults: &d {a: 1}\nx-more: [&p 2]\ndb: {<<: *d}\nport: *p\n';
  await client().set('/meta.yaml', text);
  await follow('/meta.yaml', zodDb.and(z.object({ port: z.number() })));
  expect((await run('config status /meta.yaml')).errors).toBe('');
  for (const flags of [' --dry-run', '']) {
    const { errors } = await run(`config set /meta.yaml prot 1${flags}`);
    expect(errors.match(/(?<=not written: |warning: ).*/g)).toEqual([unreadLine('prot', 'port')]);
  }
});

test('a refusal says that several programs are calls in one process', async () => {
  await client().set('/reloaded.yaml', 'a: 1');
  await follow('/reloaded.yaml', z.object({ a: z.number().max(1) }));
  expect((await run('config set /reloaded.yaml a 2')).errors).not.toContain('one process');
  await follow('/reloaded.yaml', z.object({ a: z.number() }));
  expect((await run('config set /reloaded.yaml a 2')).errors).toContain(
    `2 of the programs are separate calls in one process (pid ${process.pid}, `,
  );
  expect((await run('config set /reloaded.yaml a 0')).output).not.toContain('one process');
});

test.each(['/previous.yaml', '/previous/'])(
  'a rollback of %s takes back its last change',
  async (given) => {
    const path = given.replace(/\/$/, '');
    const rollBack = async (name = path) => {
      const { errors, status } = await run(`config rollback ${name}`);
      expect(status, errors).toBe(0);
      return JSON.parse((await run(`config get ${path}`)).output);
    };
    expect((await run(`config rollback ${given}`)).errors).toContain('the history has no change');
    await run(`config apply ${given}`, 'a: x\nb: x');
    expect((await run(`config rollback ${path}`)).status).toBe(1);
    for (const text of ['a: y\nb: y', 'a: z\nb: z']) await run(`config apply ${given}`, text);
    await client().set(`${path}.old`, '');
    expect(await rollBack()).toEqual({ a: 'y', b: 'y' });
    expect(await rollBack()).toEqual({ a: 'z', b: 'z' });
    await run(`rm -r --yes ${path}`);
    expect(await rollBack(given)).toEqual({ a: 'z', b: 'z' });
  },
);

test('a rollback fails if the last write changed nothing', async () => {
  for (const text of ['a: good', 'a: bad', 'a: bad']) await client().set('/twice.yaml', text);
  expect(await run('config rollback /twice.yaml')).toMatchObject({
    status: 1,
    errors: expect.stringContaining('nothing was rolled back'),
  });
});

test('the key 1.10 is not removed as 1.1, and is not changed without a warning', async () => {
  await client().set('/versions.yaml', 'v:\n  1.1: a\n  1.10: b\n');
  for (const status of [0, 1])
    expect((await run('config set /versions.yaml v.1.1 --remove')).status).toBe(status);
  expect((await run('config set /versions.yaml v.1.1 c')).errors).toContain(
    'v.1.1 names the unquoted key v["1.10"]',
  );
  expect(await readText('/versions.yaml')).toBe('v:\n  1.10: c\n');
});

test('--new and --allow each lift one doubt, and leave the schemas on', async () => {
  await client().set('/narrow.yaml', 'url: a\n');
  await follow('/narrow.yaml', z.object({ url: z.string() }));
  const invalid = await run('config apply /narrow.yaml --new', 'url2: b');
  expect(invalid.errors).toContain('add --allow rejected');
  const misspelt = await run('config set /narrow.yaml url2 b --allow rejected --ignore-silent');
  expect(misspelt.errors).toContain('add --new');
  expect(await readText('/narrow.yaml')).toBe('url: a\n');
  expect((await run('config set /narrow.yaml url2 b --force')).status).toBe(0);
});
