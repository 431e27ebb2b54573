// `doozer config` with programs on three members and a replica, each with its own account.
import { hostname } from 'node:os';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { z } from 'zod';
import { limits } from '../../../src/base/index.ts';
import { doozer } from '../../../src/cli/doozer/main.ts';
import { toHolderQuery } from '../../../src/protocol/native/index.ts';
import { TestNodes } from '../../server/daemon/support/test-nodes.ts';
import { withEnoughTime } from '../../support/enough-time.ts';
import { eventually, until } from '../../support/until.ts';
import { FakeTerminal } from '../fake-terminal.ts';

const nodes = new TestNodes();
const secrets = { rw: 'operator-secret-1', ro: '' };
let daemons;
let operator;

beforeAll(async () => {
  daemons = await nodes.voters(3, { secrets });
  daemons.push(
    await nodes.start('replica', { secrets, isReplica: true, attach: [daemons[1].address] }),
  );
  operator = await nodes.clientWith({ addresses: [daemons[0].address], secret: secrets.rw });
});
afterAll(() => nodes.end());

async function run(line, { input = '', secret = secrets.rw, node = 0, isOutputTty = false } = {}) {
  const terminal = new FakeTerminal(input, {
    DOOZER_URI: `doozer:?ca=${daemons[node].address}&sk=${secret}`,
  });
  const status = await doozer(line.split(' '), Object.assign(terminal, { isOutputTty }));
  return { status, output: terminal.output, errors: terminal.errors };
}

const addAccount = async (words) => (await run(`access add ${words}`)).output.trim();
const listPrograms = async (path) =>
  (
    await operator.admin.surveyConfig({
      files: [{ path, body: null }],
      isOffer: false,
      revision: 0,
      waitMs: 60_000,
    })
  ).programs;

test('doozer locks names the process of each entry, on any node, and leaves its body alone', async () => {
  const secret = await addAccount('locker --write /lock/shared/**');
  const connectTo = async (node, client) => {
    const options = { addresses: [daemons[node].address], onlyThese: true, client, secret };
    const opened = await eventually(() => nodes.clientWith(options));
    onTestFinished(opened.close);
    return opened;
  };
  const [shop, billing, heir] = await Promise.all([
    connectTo(1, 'shop'),
    connectTo(3, 'billing'),
    connectTo(1, 'heir\u001b\n'),
  ]);
  const lock = await shop.lock('/lock/shared', { lengthMs: 600_000 });
  billing
    .lock('/lock/shared', { body: 'mine', lease: await billing.grant(600_000) })
    .catch(() => {});
  const place = `on ${hostname().slice(0, 53)}, pid ${process.pid}`;
  const expectHolder = (name) =>
    eventually(async () => {
      const lines = (await run('locks shared --json', { secret })).output.trim().split('\n');
      expect(lines.map((line) => JSON.parse(line))).toMatchObject([
        { held: true, value: '', program: `${name} ${place}` },
        { held: false, value: 'mine', program: `billing ${place}` },
      ]);
    });
  await heir.lease(lock.lease.id);
  await expectHolder('shop');
  await eventually(async () =>
    expect((await run('locks', { isOutputTty: true })).output).toContain(`shop ${place}\n`),
  );
  expect((await run('locks')).output).toMatch(/^PATH +STATE +FOR +PROCESS +BY\n(?!.*pid)/s);
  await heir.renew(lock.lease.id);
  await expectHolder('heir??');

  const stranger = await nodes.clientWith({
    addresses: [daemons[0].address],
    secret: await addAccount('outsider --write /lock/shared/*/x'),
  });
  onTestFinished(stranger.close);
  expect((await stranger.admin.surveyConfig(toHolderQuery([lock.path]))).programs).toEqual([]);
  await expect(stranger.admin.surveyConfig(toHolderQuery(['/lock/other']))).rejects.toMatchObject({
    code: 'ERR_ACCESS_DENIED',
  });
});

const workers = z.object({ workers: z.number('expected a number') });

/** Resolves once the cluster lists the program. */
async function follow(path, schema, { node = 0, name = 'shop', secret = secrets.rw } = {}) {
  const client = await nodes.clientWith({
    addresses: [daemons[node].address],
    onlyThese: true,
    client: name,
    secret,
  });
  onTestFinished(client.close);
  const count = (await listPrograms(path)).length;
  await client.stat('/', { atLeast: await operator.revision() });
  const config = await client.config(path, schema, { onError: () => {} });
  await until(async () => (await listPrograms(path)).length > count);
  return Object.assign(config, { client });
}

test('the fourth node is a replica, and no member', async () => {
  const { membership } = await operator.admin.members();
  expect([...membership.addresses.values()].sort()).toEqual(
    daemons
      .slice(0, 3)
      .map(({ address }) => address)
      .sort(),
  );
  const client = await nodes.clientWith({
    addresses: [daemons[3].address],
    onlyThese: true,
    secret: secrets.rw,
  });
  expect((await client.admin.health()).replica).not.toBeNull();
});

test.each([
  ['document', '/shop.yaml', '/shop.yaml', 'workers: 4'],
  ['directory (@slow)', '/shop', '/shop/workers', '4'],
])(
  'a %s is checked by the programs on every node, and then confirmed',
  async (_, path, file, body) => {
    const first = await operator.set(file, body);
    const configs = [];
    for (const node of [0, 1, 2, 3]) configs.push(await follow(path, workers, { node }));

    for (const node of [0, 3]) {
      const { errors, status } = await run(`config set ${path} workers four`, { node });
      expect(errors).toMatch(
        /^not written: 4 of 4 programs reject it\n {2}workers: expected a number.* \(shop on 127.0.0.1\)\n/m,
      );
      expect(status).toBe(1);
    }
    expect(await run(`config set ${path} workers 8 --dry-run`)).toMatchObject({
      status: 0,
      output: expect.stringContaining('it is accepted by 4 of 4 programs'),
    });
    for (const config of configs)
      expect([config.error, config.status.revision]).toEqual([null, first]);
    expect((await operator.get(file)).revision).toBe(first);

    const { output, status } = await run(`config set ${path} workers 8`);
    expect(configs.map(({ value }) => value.workers)).toEqual([8, 8, 8, 8]);
    const { revision } = await operator.get(file);
    expect([status, output.split('\n').at(-2)]).toEqual([
      0,
      `revision ${revision} is in use by 4 of 4 programs`,
    ]);
    expect((await run(`config status ${path}`)).output).toContain(
      `shop     127.0.0.1  ${revision}`,
    );
  },
);

test('a forced change is reported as rejected until it is repaired @slow', async () => {
  await operator.set('/forced.json', '{"workers": 4}');
  await follow('/forced.json', workers, { name: 'old' });
  await follow('/forced.json', z.object({}), { name: 'new', node: 1 });
  const forced = await run('config set /forced.json workers four --force');
  expect(forced.output).toMatch(
    /in use by 1 of 2 programs\n {2}workers: expected a number \(old on/,
  );
  expect(forced.status).toBe(3);
  const listed = await run('config status');
  expect([listed.status, listed.output]).toEqual([
    1,
    expect.stringMatching(/new .* current\n.* old .* rejects the stored value: workers/),
  ]);
  expect((await operator.admin.health()).configRejections).toBe(1);

  expect((await run('config set /forced.json workers 5 --type json')).status).toBe(0);
  expect((await operator.admin.health()).configRejections).toBe(0);
});

test('silence is not consent', async () => {
  await operator.set('/slow.json', '{"workers": 4}');
  const never = z.object({
    workers: z.number().refine((count) => count === 4 || new Promise(() => {})),
  });
  await follow('/slow.json', never, { node: 2 });
  await withEnoughTime(200, async (ms) => {
    const refused = await run(`config set /slow.json workers 5 --wait ${ms}ms`);
    expect(refused.errors).toContain(
      'not written: 1 of 1 program did not respond\n  no response in time (shop on',
    );
    expect(refused.status).toBe(1);
  });
  await follow('/slow.json', workers);
  let count = 5;
  await withEnoughTime(200, async (ms) => {
    const line = `config set /slow.json workers ${count++} --wait ${ms}ms --ignore-silent`;
    expect(await run(line)).toMatchObject({
      status: 0,
      output: expect.stringContaining('in use by 1 of 2 programs'),
    });
  });
});

test('--ignore-silent does not excuse a program that falls silent after the write @slow', async () => {
  const revision = await operator.set('/stuck.json', '{"workers": 4}');
  const isUnwritten = async () => (await operator.stat('/stuck.json')).revision === revision;
  await follow(
    '/stuck.json',
    workers.refine(async () => (await isUnwritten()) || new Promise(() => {})),
  );
  expect((await run('config set /stuck.json workers 5 --ignore-silent')).status).toBe(3);
});

test('--ignore-silent does not override a rejection @slow', async () => {
  await operator.set('/both.json', '{"workers": 4}');
  await follow(
    '/both.json',
    z.any().refine((value) => value.workers === 4 || new Promise(() => {})),
  );
  await follow('/both.json', workers);
  await withEnoughTime(250, async (ms) => {
    // An attempt in which both programs were silent has written the value.
    await operator.set('/both.json', '{"workers": 4}');
    const { errors, status } = await run(
      `config set /both.json workers x --wait ${ms}ms --ignore-silent`,
    );
    expect([status, errors]).toEqual([1, expect.stringContaining('1 of 2 programs rejects it')]);
  });
});

test('a program that disconnects between the offer and the write is not counted as using it @slow', async () => {
  await operator.set('/gone.json', '{"workers": 4}');
  let seenCount = 0;
  const config = await follow(
    '/gone.json',
    workers.refine(() => ++seenCount < 3 || !config.close()),
  );
  const { output, status } = await run('config set /gone.json workers 5');
  expect([status, output]).toEqual([
    3,
    expect.stringMatching(/in use by 0 of 1 program\n {2}(disconnected|no response)/),
  ]);
});

test('apply to a directory is one checked transaction @slow', async () => {
  const range = z
    .object({ min: z.number(), max: z.number() })
    .refine(({ min, max }) => min < max, 'empty');
  expect((await run('config apply /range/', { input: 'min: 1\nmax: 2' })).status).toBe(0);
  const config = await follow('/range', range, { node: 1 });
  expect((await run('config set /range min 5')).errors).toContain('reject');
  expect((await run('config set /range max --remove')).errors).toContain('reject');
  expect((await run('config apply /range', { input: 'min=5\nmax=6\n' })).status).toBe(0);
  expect([config.value, (await run('config get /range max')).output]).toEqual([
    { min: 5, max: 6 },
    '6\n',
  ]);
  const many = JSON.stringify(
    Object.fromEntries(Array.from({ length: 200 }, (_, i) => [`k${i}`, i])),
  );
  expect((await run('config apply /range', { input: many })).errors).toContain(
    'exceeds one transaction',
  );
});

test('a file in the place of an empty directory is rejected', async () => {
  await follow('/empty/db', z.object({}));
  expect((await run('config set /empty/ db 5')).errors).toContain('it is a file, not a directory');
  await operator.set('/empty/db', '5');
  expect((await run('config status /empty')).output).toContain(
    'rejects the stored value: it is a file',
  );
});

describe('permissions', () => {
  const recording = (seen) => ({
    '~standard': {
      jsonSchema: { input: () => ({}) },
      validate(value) {
        seen.push(value);
        return value.level === 'bad'
          ? { issues: [{ message: `\x1b[2J${JSON.stringify(value)}${'x'.repeat(9000)}` }] }
          : { value };
      },
    },
  });

  test('only writers offer, only readers are offered, and a message needs permission to read everything @slow', async () => {
    await operator.set('/app/level', 'good');
    await operator.set('/app/password', 'hunter2');
    const reader = await addAccount('reader --read /app/**');
    const narrow = await addAccount('narrow --write /app/level');
    const stranger = await addAccount('stranger --write /other/**');
    const [seenByReader, seenByNarrow] = [[], []];
    await follow('/app', recording(seenByReader), { secret: reader, name: 'reader', node: 1 });
    await follow('/app', recording(seenByNarrow), { secret: narrow, name: 'narrow', node: 3 });

    const denied = await run('config set /app level offered --dry-run', { secret: reader });
    expect([denied.status, denied.errors]).toEqual([2, expect.stringContaining('permission')]);
    expect((await run('config set /app password hunter3 --dry-run')).output).toContain(
      'accepted by 1 of 1 program',
    );
    expect(JSON.stringify(seenByReader)).toContain('hunter3');
    expect(JSON.stringify([seenByReader, seenByNarrow])).not.toContain('offered');
    expect(JSON.stringify(seenByNarrow)).not.toContain('hunter');

    const hidden = await run('config set /app level bad --json', { secret: narrow });
    expect([
      hidden.status,
      JSON.parse(hidden.output).programs.map(({ problem }) => problem),
    ]).toEqual([1, [null, null]]);
    const { errors } = await run('config set /app level bad');
    expect(errors).toContain('\\u001b[2J{"level":"bad"}');
    expect(errors).toContain('"password":"(hidden)"');
    expect(errors.length).toBeLessThan(limits.configProblemCharsMax);

    expect(await run('config status', { secret: stranger })).toMatchObject({
      status: 0,
      output: '',
    });
    const relayed = { files: [], isOffer: false, revision: 0, waitMs: 1, hopsLeft: 0 };
    const { admin } = await nodes.clientWith({ addresses: [daemons[0].address], secret: reader });
    await expect(admin.surveyConfig(relayed)).rejects.toMatchObject({ code: 'ERR_ACCESS_DENIED' });
  });
});

test('a node that cannot be asked is named, and the status says that the result is incomplete @slow', async () => {
  await operator.set('/partial.json', '{"workers": 4}');
  await follow('/partial.json', workers);
  await daemons[2].stop();
  const { output, status } = await run('config set /partial.json workers 5');
  expect(output).toContain(
    `in use by 1 of 1 known program\n  cannot check the programs on the node ${daemons[2].address}: it does not respond`,
  );
  expect(status).toBe(3);
});

test('a stopped node does not hide a rejection from the check @slow', async () => {
  await operator.set('/brief/workers', '4');
  await follow('/brief', workers, { node: 1 });
  await daemons[2].stop();
  await eventually(async () => {
    await operator.set('/brief/workers', '4');
    expect((await run('put /brief/workers four')).errors).toContain('1 of 1 program rejects it');
  });
});
