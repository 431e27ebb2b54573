// A node, a gateway and servers, each in a process of its own.
import { request } from 'node:http';
import { text } from 'node:stream/consumers';
import { findFreeAddresses } from '../../../support/free-addresses.ts';
import { until } from '../../../support/until.ts';
import { createSite } from '../../supervisor/site.ts';

export const portOf = (address) => address.split(':')[1];

/**
 * Returns the command of a server that has no handler for SIGTERM. It responds with its name once
 * it has the whole request. `onListening` is further code.
 */
export const server = (name, address, onListening = '') => [
  process.execPath,
  '-e',
  `http.createServer((request, response) => {
    console.log('got ' + request.url);
    if (request.url === '/events') response.writeHead(200, { 'content-type': 'text/event-stream' }).write(':');
    else request.resume().on('end', () => response.end('${name}'));
  })
    .on('upgrade', (_, socket) => socket.write('HTTP/1.1 101 OK\\r\\nConnection: Upgrade\\r\\nUpgrade: websocket\\r\\n\\r\\n'))
    .listen(${portOf(address)}, '127.0.0.1', async () => { ${onListening} })`,
];

/** Starts a request. `result` is its status and body, or the code of its error. */
export function open(address, path, { headers, ...options } = {}) {
  const sent = request(`http://${address}${path}`, {
    agent: false,
    headers: { host: 'shop.example', ...headers },
    ...options,
  });
  const result = new Promise((resolve, reject) => sent.on('response', resolve).on('error', reject))
    .then(async (response) => `${response.statusCode} ${await text(response)}`)
    .catch(({ code }) => code);
  return { sent, result };
}

export function get(address, path = '/', host = 'shop.example') {
  const { result, sent } = open(address, path, { headers: { host } });
  sent.end();
  return result;
}

export async function stopProcess({ child, closed }, signal = 'SIGTERM') {
  child.kill(signal);
  await closed;
}

/** Routes shop.example to the service `web`. */
export async function createDeployment(context) {
  const site = await createSite(context);
  const machine = site.machine('a');
  const [http, admin, dns, ...addresses] = await findFreeAddresses(9);
  const askAdmin = (path) => get(admin, path, 'localhost');
  let gateway;
  const startGateway = async (...options) => {
    const listeners = ['-l', http, '--admin', admin, '--dns', dns];
    gateway = machine.spawnDoozer('gateway', ...listeners, '--table', 'table', ...options);
    await until(async () => (await askAdmin('/readyz')).startsWith('200'));
  };
  await machine.doozer('route', 'shop.example', 'web');
  await startGateway();
  const list = async (service = 'web') =>
    JSON.parse((await askAdmin('/services')).slice(4)).services[service] ?? [];
  return {
    ...{ site, machine, http, admin, dns, addresses, askAdmin, list, startGateway },
    stopGateway: () => stopProcess(gateway),
    log: () => gateway.out + gateway.err,
    /** Waits until the gateway has this many passing registrations. */
    passing: (count, service = 'web') =>
      until(
        async () =>
          (await list(service)).filter(({ gone, instance }) => !gone && !instance.state).length ===
          count,
      ),
    supervise: (address, program, ...options) =>
      machine.spawnDoozer(
        ...['run', '--state', `state${portOf(address)}`, '--advertise', '127.0.0.1'],
        ...['--port', portOf(address), ...options, 'web', '--', ...program],
      ),
    run: (...options) => machine.doozer('run', '--state', 'state', ...options, 'web'),
  };
}
