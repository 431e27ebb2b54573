// @slow
// Restarts, retired services and mistakes in routes, with real processes.
import { Resolver } from 'node:dns/promises';
import { once } from 'node:events';
import { existsSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { networkInterfaces } from 'node:os';
import { describe, expect, it } from 'vitest';
import { readDrainSigns } from '../../../src/agent/supervisor/sockets.ts';
import { eventually, until } from '../../support/until.ts';
import { createDeployment, get, open, portOf, server, stopProcess } from './support/processes.ts';

const library = new URL('../../../dist/lib/doozer-bundled.js', import.meta.url);
const registering = ({ address: node }, service, instance) =>
  `const client = await (await import('${library}')).connect('doozer:?ca=${node}');
  await client.register('${service}', ${JSON.stringify(instance)});`;

async function startServer(machine, name, address, onListening) {
  const started = machine.spawn(server(name, address, onListening));
  await until(async () => (await get(address)) === `200 ${name}`);
  return started;
}

const hasProc = existsSync('/proc/net/tcp');

describe.runIf(hasProc).concurrent('a registration that ends', () => {
  it('while the gateway is down is not used for the next program on its port', async (context) => {
    const { addresses, http, list, log, machine, passing, startGateway, stopGateway, supervise } =
      await createDeployment(context);
    const web = supervise(addresses[0], server('web', addresses[0]));
    await passing(1);
    await stopGateway();
    await stopProcess(web);
    await startServer(machine, 'stranger', addresses[0]);
    await startGateway();
    await until(async () => (await list()).length === 0);
    expect(await get(http)).toMatch(/^503/);
    await until(() => log().includes('no instance is registered'));
  });

  it('after a refused connection is not held', async (context) => {
    const {
      addresses: [address],
      dns,
      http,
      list,
      log,
      machine,
      passing,
      site,
    } = await createDeployment(context);
    const web = await startServer(
      machine,
      'web',
      address,
      registering(site, 'web', { address, lengthMs: 4000 }),
    );
    await passing(1);
    await stopProcess(web, 'SIGKILL');
    void get(http);
    await until(async () => log().includes('ECONNREFUSED') || (await list()).length === 0);
    await startServer(machine, 'stranger', address);
    await until(async () => (await list()).length === 0);
    const resolver = new Resolver();
    resolver.setServers([dns]);
    await expect(resolver.resolve4('web.service.doozer')).rejects.toThrow('ENOTFOUND');
    expect(log()).not.toContain('lost its last registration');
  });

  it('is held only if no other version is registered, and the commands show that', async (context) => {
    const { addresses, admin, http, list, log, machine, passing } = await createDeployment(context);
    const register = (tag, address) =>
      machine.spawnDoozer(
        'register',
        '--length',
        '2s',
        '--check',
        'none',
        '--tag',
        tag,
        'web',
        address,
      );
    await startServer(machine, 'v1', addresses[0]);
    const v2 = await startServer(machine, 'v2', addresses[1]);
    const registrars = [register('v1', addresses[0]), register('v2', addresses[1])];
    await passing(2);
    await stopProcess(registrars[0], 'SIGKILL');
    await until(async () => (await list()).length === 1);

    await stopProcess(registrars[1], 'SIGKILL');
    await until(() => log().includes('or stop the program at this address'));
    expect(await get(http)).toBe('200 v2');
    expect(await machine.doozer('services', '--admin', admin, 'web')).toMatchObject({
      code: 1,
      err: expect.stringContaining(`still sends its requests to ${addresses[1]}`),
    });
    expect((await machine.doozer('status')).out).toContain('shop.example/ has no usable instance');

    await stopProcess(v2);
    await until(() => log().includes('no longer held'));
    await startServer(machine, 'v3', addresses[1]);
    register('v3', addresses[1]);
    await passing(1);
    expect(await get(http)).toBe('200 v3');
  });
});

describe.runIf(hasProc).concurrent('a restart', () => {
  it('waits for a request in flight, but not for streams or idle clients', async (context) => {
    const {
      addresses: [address],
      http,
      passing,
      run,
      supervise,
    } = await createDeployment(context);
    const web = supervise(address, server('web', address), '--drain', '1h', '--stop-time', '3h');
    const port = Number(portOf(address));
    await passing(1);
    const headers = { connection: 'upgrade', upgrade: 'websocket' };
    const [, upgraded] = await once(open(http, '/', { headers }).sent.end(), 'upgrade');
    await once(open(http, '/events').sent.end(), 'response');
    for (const socket of [upgraded, connect(port, '127.0.0.1')])
      socket.on('error', () => {}).resume();
    const post = open(http, '/order', { method: 'POST' });
    post.sent.write('first');
    await until(() => web.out.includes('got /order'));
    const restart = run('--restart');
    await until(async () => (await readDrainSigns(port)).hasMarker);
    // The client is slower than the second for which a stop is announced.
    setTimeout(() => post.sent.end('last'), 3000);
    expect([await post.result, (await restart).code]).toEqual(['200 web', 0]);
  });

  it.for([
    ['is at its limit of connections', 'server.maxConnections = 1;', 1],
    ['has a full accept queue', '', 6],
  ])('waits for the requests at a server that %s', async ([, setUp, count], context) => {
    const { addresses, http, list, machine, passing, run, supervise } =
      await createDeployment(context);
    // Like a synchronous worker, it accepts nothing during a request.
    const code = `const server = http.createServer((request, response) => {
        console.log('got it');
        const isDue = () => fs.existsSync('go');
        if (${count} > 1) while (!isDue()) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20);
        const timer = setInterval(() => isDue() && (clearInterval(timer), response.end('done')), 20);
      }).listen({ port: ${portOf(addresses[0])}, host: '127.0.0.1', backlog: ${count - 2} }, () => fs.writeFileSync('up', '1')); ${setUp}`;
    const options = ['--check', 'cmd:test -s up', '--drain', '1h', '--stop-time', '3h'];
    const web = supervise(
      addresses[0],
      [process.execPath, '-e', code.replace('backlog: -1', '')],
      ...options,
    );
    await passing(1);
    const post = () => {
      const { result, sent } = open(http, '/', { method: 'POST' });
      sent.end('order');
      return result;
    };
    const results = [post()];
    await until(() => web.out.includes('got it'));
    while (results.length < count) results.push(post());
    await until(
      async () => count === 1 || (await readDrainSigns(Number(portOf(addresses[0])))).hasQueue,
    );
    const restart = run('--restart');
    await until(async () => (await list())[0]?.instance.state === 'draining');
    // Longer than the second for which a stop is announced.
    setTimeout(() => writeFileSync(machine.path('go'), ''), 3000);
    expect(await Promise.all(results)).toEqual(Array(count).fill('200 done'));
    expect((await restart).code).toBe(0);
  });

  it('of a program that listens on ::1 checks that address', async (context) => {
    if (
      !Object.values(networkInterfaces())
        .flat()
        .some(({ address }) => address === '::1')
    )
      context.skip();
    const { addresses, http, passing, run, supervise } = await createDeployment(context);
    const program = server('web', addresses[0]).map((word) => word.replace('127.0.0.1', '::1'));
    supervise(addresses[0], program, '--advertise', '[::1]');
    await passing(1);
    expect([(await run('--restart')).code, await get(http)]).toEqual([0, '200 web']);
  });

  it('of a process with two names logs no error', async (context) => {
    const {
      addresses: [address],
      log,
      machine,
      passing,
      run,
      site,
      list,
      supervise,
    } = await createDeployment(context);
    // The check passes only after the second name is registered.
    const code = `${registering(site, 'api', { address })} fs.writeFileSync('ready', '1');`;
    supervise(address, server('web', address, code), '--check', 'cmd:test -s ready');
    await passing(1);
    const [before] = await list('api');
    writeFileSync(machine.path('ready'), '');
    expect((await run('--restart')).code).toBe(0);
    await passing(1);
    expect((await list('api'))[0].sinceMs).toBeGreaterThan(before.sinceMs);
    expect(log()).not.toContain('has its address');
  });

  it('of a gateway fails /readyz while its port is still open', async (context) => {
    const { askAdmin, http, startGateway, stopGateway } = await createDeployment(context);
    await stopGateway();
    await startGateway('--drain', '1h');
    void stopGateway();
    await until(async () => (await askAdmin('/readyz')) === '503 stopping\n');
    expect(await get(http, '/', 'other.example')).toMatch(/^404/);
    await stopGateway();
  });
});

it.runIf(hasProc).concurrent('every 503 has a reason', async (context) => {
  const {
    addresses: [address],
    http,
    log,
    machine,
    passing,
    run,
    supervise,
  } = await createDeployment(context);
  supervise(address, server('web', address), '--tag', 'blue', '--id', 'a');
  await passing(1);
  const { err } = await machine.doozer('route', '--tag', 'bleu', 'typo.example', 'web');
  expect(err).toContain('no instance has the tag "bleu" (registered tags: blue)');
  await machine.doozer('services', '--weight', '0', 'web', 'a');
  expect((await run()).out).toContain('a has a weight of 0');
  const hosts = ['typo.example', 'typo.example', 'shop.example', 'invented.localhost'];
  // The gateway learns of the route and the weight after the commands have returned.
  await eventually(async () => {
    for (const host of hosts) expect(await get(http, '/', host)).toMatch(/^503/);
  });
  await until(
    () => log().includes('a has a weight of 0') && log().includes('no instance has the tag'),
  );
  expect(log().match(/requests get 503/g)).toHaveLength(2);
});
