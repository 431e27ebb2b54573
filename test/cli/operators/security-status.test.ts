// @slow
// What `doozer status` says about open access, differing secrets and TLS settings, and missing replicas.
import { afterEach, describe, expect, test } from 'vitest';
import { tooOldAdvice } from '../../../src/base/index.ts';
import { doozer } from '../../../src/cli/doozer/main.ts';
import { formatOpenAccess } from '../../../src/cli/doozer/status/security-rows.ts';
import { summariseCluster } from '../../../src/operations/status/cluster-status.ts';
import { GrpcClient } from '../../server/api/etcd/support.ts';
import { enableAuth } from '../../server/api/etcd/users/support.ts';
import { TestNodes } from '../../server/daemon/support/test-nodes.ts';
import { nodeTls, pemFile } from '../../support/certificates.ts';
import { findFreeAddress } from '../../support/free-addresses.ts';
import { until } from '../../support/until.ts';
import { createSurvey, health, idA, idB, idC, idD, member } from '../fake-survey.ts';
import { FakeTerminal } from '../fake-terminal.ts';

const nodes = new TestNodes();
afterEach(() => nodes.end());

async function run(uri, ...args) {
  const terminal = new FakeTerminal('', { DOOZER_URI: uri });
  const status = await doozer(args, terminal);
  return { status, output: terminal.output, errors: terminal.errors };
}
const getStatus = async (uri) => JSON.parse((await run(uri, '--json', 'status')).output);
const secrets = { rw: 's', ro: '' };

describe('open access', () => {
  test('is reported with --anonymous-read, until a client secret exists', async () => {
    const { address } = await nodes.start('0', {
      secrets: { ...secrets, allowsAnonymousReads: true },
    });
    const uri = `doozer:?ca=${address}&sk=s`;
    const { output, status } = await run(uri, 'status');
    expect(output).toContain('\nopen access  reads are open to clients without a secret');
    expect(output).not.toContain('not secure');
    expect(status).toBe(0);
    expect((await getStatus(uri)).openAccess).toEqual({ reads: [address], writes: [] });
    await run(uri, 'access', 'add', 'shop', '--read', '/shop/**');
    expect((await getStatus(uri)).openAccess).toBe(null);
  });

  test('is not reported with a secret', async () => {
    const { address } = await nodes.start('0', { secrets });
    expect((await getStatus(`doozer:?ca=${address}&sk=s`)).openAccess).toBe(null);
  });

  test("includes writes without a secret, until etcd's authentication is enabled", async () => {
    const { address, etcdAddress } = await nodes.start('0', {
      secrets: { ...secrets, isPeerOnly: true },
      etcd: '127.0.0.1:0',
    });
    const uri = `doozer:?ca=${address}&sk=s`;
    expect((await getStatus(uri)).openAccess).toEqual({ reads: [address], writes: [address] });
    await enableAuth(new GrpcClient(etcdAddress));
    expect((await getStatus(uri)).openAccess).toBe(null);
  });

  test('to writes is printed only for nodes that other machines can reach', () => {
    const format = (address) => formatOpenAccess({ reads: [address], writes: [address] });
    expect(format('127.0.0.1:8046')).toEqual([]);
    expect(format('10.0.0.1:8046')).toEqual([
      ['open access', expect.stringMatching(/^reads and writes are open .* 10\.0\.0\.1:8046/)],
    ]);
  });
});

test('--address keeps the TLS settings and secret of DOOZER_URI only for an address that it lists', async () => {
  const { address } = await nodes.start('0', { secrets, tls: nodeTls() });
  const toUri = (listed) => `doozers:?ca=${listed}&tlsca=${pemFile('ca')}&sk=s`;
  expect(await run(toUri(address), '--address', address, 'put', '/a', '1')).toMatchObject({
    status: 0,
  });
  const withReplica = toUri(`127.0.0.1:1&prefer=${address}`);
  expect(await run(withReplica, '--address', address, 'get', '/a')).toMatchObject({ status: 0 });
  const attempts = [address, `doozers:?ca=${address}`].map((other) =>
    run(toUri('127.0.0.1:1'), '--address', other, 'get', '/a'),
  );
  for (const { errors } of await Promise.all(attempts))
    expect(errors).toContain('append "&ca=HOST:PORT" to DOOZER_URI');
  expect(await (await fetch(`http://${address}/`)).text()).toContain('accepts only TLS');
});

test('status keeps its titles and tables for scripts, and simplifies them on a terminal', async () => {
  const { address } = await nodes.start('0');
  const print = async (isOutputTty, ...flags) => {
    const terminal = Object.assign(new FakeTerminal('', { DOOZER_URI: address }), { isOutputTty });
    await doozer(['status', ...flags], terminal);
    return terminal.output;
  };
  await until(async () => (await print(false)).includes('DISK OF'), 'the directory to be measured');
  expect(await print(true, '--all')).toContain('DISK OF');
  expect(await print(true)).not.toContain('DISK OF');
  for (const isOutputTty of [false, true])
    expect(await print(isOutputTty)).toMatch(/\ncan fail +none now/);
});

describe('a node with other settings', () => {
  const tls = `tlsca=${pemFile('ca')}`;
  test.concurrent.each([
    [{ secrets }, 'doozer:?sk=wrong', /secret/],
    [{ tls: nodeTls() }, 'doozer:?', /only TLS/],
    [{ tls: nodeTls() }, `doozers:?tlsca=${pemFile('ca2')}`, /trusted CA/],
  ])('is named although another address is down: %#', async (options, start, reason) => {
    const own = new TestNodes();
    try {
      const { address } = await own.start('0', options);
      const uri = `${start}&ca=${address}&ca=${await findFreeAddress()}`;
      expect((await run(uri, 'get', '/a')).errors).toMatch(reason);
    } finally {
      await own.end();
    }
  });

  test.each([
    ['another secret', { secrets }, 'doozer:?sk=wrong', /same secret/],
    ['a secret', { secrets }, 'doozer:?', /same secret/],
    ['TLS', { tls: nodeTls() }, 'doozer:?', /use a doozers: URI/],
    ['no TLS', {}, `doozers:?${tls}`, /without TLS/],
    ['another CA', { tls: nodeTls() }, `doozers:?tlsca=${pemFile('ca2')}`, /cluster's CA/],
    ['client certificates', { tls: nodeTls('node', 'ca', true) }, `doozers:?${tls}`, /tlscert/],
  ])('gets advice about the cause, in every role: %s', async (_, options, uri, advice) => {
    const { address } = await nodes.start('0', {
      ...options,
      ...(options.secrets && { secrets: { rw: 's', ro: 'r' } }),
    });
    // The client retries after a TLS error until it times out.
    const openTimeoutMs = options.secrets ? 60_000 : 200;
    let reason = '';
    await until(async () => {
      reason = await nodes
        .clientWith({ uri: `${uri}&ca=${address}`, openTimeoutMs })
        .then((client) => client.admin.health())
        .catch((error) => error.message);
      return !/no response$|no connection/.test(reason);
    });
    const leaderHears = (silentMs) =>
      health(0, { members: [member(idA, 0), member(idB, 1), member(idC, 2, { silentMs })] });
    const surveys = [
      createSurvey(leaderHears(0), health(1), reason),
      createSurvey(leaderHears(60_000), health(1), reason),
      createSurvey(reason, health(1), health(2)),
      createSurvey(reason, health(1, { leader: null }), reason),
      createSurvey(
        health(0, { replicas: [{ address: 'n3:1', index: 1 }] }),
        ...[health(1), health(2), reason],
      ),
    ];
    for (const survey of surveys) {
      const next = summariseCluster(survey).problems.map((problem) => problem.next);
      expect(next).toEqual([expect.stringMatching(advice)]);
      expect(next[0]).not.toMatch(/firewall|permanently lost|election/);
    }
  });

  test('gets that advice too once it delays its response to a repeated wrong secret', async () => {
    const { address } = await nodes.start('0', { secrets });
    const options = { uri: `doozer:?ca=${address}&sk=wrong`, connectTimeoutMs: 90 };
    let reason = '';
    await until(async () => {
      reason = await nodes.clientWith({ ...options, openTimeoutMs: 500 }).catch((e) => e.message);
      return reason.includes('no response in time');
    });
    expect(reason).toContain('the node may be slow');
    const { problems } = summariseCluster(createSurvey(health(0), health(1), reason));
    expect(problems).toMatchObject([{ next: expect.stringMatching(/only be slow.*same secret/) }]);
  });

  test('is not called lost if its release is too old', () => {
    const reason = `The node is too old (native protocol 16); ${tooOldAdvice}`;
    const status = summariseCluster(createSurvey(reason, reason, health(2)));
    expect(status.isLeaderHidden).toBe(true);
    const advice = expect.stringMatching(/^at \S+: this node is too old, so upgrade it/);
    expect(status.problems.map(({ next }) => next)).toEqual([advice, advice]);
    const leaderless = summariseCluster(
      createSurvey(reason, reason, { ...health(2), leader: null }),
    );
    expect(leaderless.problems[0]?.next).toContain(tooOldAdvice);
    expect(leaderless.problems[0]?.next).not.toMatch(/restart|permanently lost/);
  });

  test('does not pass for a lost leader', () => {
    const summarise = (reason) => summariseCluster(createSurvey(reason, health(1), health(2)));
    const hidden = summarise('permission denied');
    expect(hidden).toMatchObject({ isLeaderHidden: true, problems: [{ name: 'no-answer' }] });
    const lost = summarise('connection refused');
    expect(lost).toMatchObject({ isLeaderHidden: false, problems: [{ name: 'no-leader' }] });
  });
});

describe('a missing replica', () => {
  async function startWithReplica() {
    const first = await nodes.start('0');
    const listen = first.address;
    const options = { isReplica: true, attach: [listen], listen: await findFreeAddress() };
    const replica = await nodes.start('r', options);
    const client = await nodes.client(first);
    await until(async () => (await client.admin.health()).recordedReplicas.length === 1);
    await client.close();
    return { first, listen, options, replica };
  }

  test('is named after a rollout that left it out, until it returns', async () => {
    const { first, listen, options, replica } = await startWithReplica();
    const secure = { secrets, tls: nodeTls() };
    await first.stop();
    await nodes.start('0', { listen, ...secure });
    const uri = `doozers:?ca=${listen}&sk=s&tlsca=${pemFile('ca')}`;
    await run(uri, 'put', '/shop/a', '1');
    expect(await getStatus(uri)).toMatchObject({
      verdict: 'degraded',
      replicas: [],
      missingReplicas: [{ address: replica.address }],
      problems: [{ name: 'replica-missing', next: expect.stringContaining('without TLS') }],
    });
    const checked = await run(uri, 'config', 'status', '/shop');
    expect(checked.output + checked.errors).toContain(`programs on the node ${replica.address}`);
    expect(checked.status).toBe(3);

    await replica.stop();
    await nodes.start('r', { ...options, ...secure });
    await until(async () => (await run(uri, 'config', 'status', '/shop')).status === 0);
    expect(await getStatus(uri)).toMatchObject({ missingReplicas: [], problems: [] });
  });

  test('is not reported after a clean stop', async () => {
    const { listen, replica } = await startWithReplica();
    await replica.stop();
    expect(await getStatus(listen)).toMatchObject({ missingReplicas: [], problems: [] });
  });

  test('does not degrade the cluster while it is silent, and the printed command dismisses it', async () => {
    const { address } = await nodes.start('0');
    await run(address, 'put', `/ctl/replicas/${idD}`, await findFreeAddress());
    await run(address, 'put', `/ctl/replicas/${idC}`, 'no \x1b address');
    await run(address, 'put', `/ctl/replicas/${idB}`, address);
    const { missingReplicas, problems, verdict } = await getStatus(address);
    expect([verdict, missingReplicas.map(({ node }) => node)]).toEqual(['healthy', [idD]]);
    await run(address, .../`doozer (.*)`/.exec(problems[0].next)[1].split(' '));
    expect((await getStatus(address)).problems).toEqual([]);
  });
});
