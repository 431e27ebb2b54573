// Measures the gateway's HTTP proxy and DNS server, one process each, alternating with the
// alternatives that are installed: nginx, Traefik and dnsmasq on PATH, http-proxy-3 on NODE_PATH.
import { spawnSync } from 'node:child_process';
import { mkdtempSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { userInfo } from 'node:os';
import { join } from 'node:path';
import { isListening, poll } from '../../lib/rig.mjs';
import { startHelper } from '../helpers.mjs';
import { runLoad } from '../load.mjs';
import { freeAddress } from '../nodes.mjs';
import { start } from '../processes.mjs';

const clients = 50;
const [services, instancesEach] = [500, 20];
const proxies = ['direct', 'doozer', 'nginx', 'traefik', 'httpProxy3'];
const nameServers = ['doozer', 'doozerSrv', 'dnsmasq'];

export const gatewayCases = [
  alternatingCase(
    'gateway',
    'requests from 50 clients, through a proxy and direct',
    proxyStarter(256, {}),
    proxies,
  ),
  alternatingCase(
    'gateway-post',
    'the same with POST',
    proxyStarter(256, { op: 'put', post: 1 }),
    proxies,
  ),
  alternatingCase(
    'gateway-post-new',
    'the same with each POST on a new connection',
    proxyStarter(256, { op: 'put', post: 1, reconnect: 1 }),
    proxies,
  ),
  alternatingCase(
    'gateway-large',
    'the same with responses of 1 MiB',
    proxyStarter(1024 * 1024, {}),
    proxies,
  ),
  alternatingCase(
    'dns',
    'DNS queries for 500 services with 20 instances each',
    startNameServers,
    nameServers,
  ),
];

/**
 * `startAll(stage, servers)` appends { name, process, tool, words } to `servers` for each of
 * `names` that is available.
 */
function alternatingCase(name, about, startAll, names) {
  const metrics = names.flatMap((one) => [
    { key: `${one}PerS`, unit: '/s' },
    { key: `${one}Us`, unit: 'us' },
  ]);
  const open = async (stage) => {
    const servers = [];
    const close = () => Promise.all(servers.map(({ process }) => process.kill()));
    await startAll(stage, servers).catch(async (error) => {
      await close();
      throw error;
    });
    return { round: (n) => runRound(servers, n, stage.options.secs), close };
  };
  return { name, about, systems: ['doozer'], metrics, open };
}

async function runRound(servers, n, secs) {
  const figures = {};
  for (const { firstWarm = 5, name, process, tool, words } of n % 2 === 0
    ? servers
    : servers.toReversed()) {
    const spec = { op: 'get', ...words, clients, secs, warm: n === 0 ? firstWarm : 1 };
    const { errors, firstError, nodesCores, opsPerS } = await runLoad(tool, spec, [process.pid]);
    if (errors > 0) throw new Error(`${name}: ${errors} errors, first: ${firstError}`);
    figures[`${name}PerS`] = opsPerS;
    figures[`${name}Us`] = (nodesCores / opsPerS) * 1e6;
  }
  return figures;
}

function proxyStarter(responseBytes, load) {
  return (stage, servers) => startProxies(stage, servers, responseBytes, load);
}

async function startProxies({ contender, scratch, tools }, servers, responseBytes, load) {
  const add = async (name, begin) => {
    const addrs = await freeAddress();
    servers.push({
      name,
      // V8 needs tens of thousands of requests to optimise a proxy.
      firstWarm: name === 'doozer' || name === 'httpProxy3' ? 30 : 5,
      process: await begin(addrs),
      tool: tools.http,
      words: { addrs, ...load },
    });
    return addrs;
  };
  const instance = await add('direct', (at) =>
    startHelper('http-part', ['instance', at, responseBytes]),
  );
  const env = { BENCH_CHECKOUT: contender.stand.checkout };
  const part = (name) => (at) => startHelper('http-part', [name, at, instance], env);
  await add('doozer', part('doozer'));
  if (hasProgram('nginx')) await add('nginx', (at) => startNginx(scratch, at, instance));
  if (hasProgram('traefik', 'version'))
    await add('traefik', (at) => startTraefik(scratch, at, instance));
  if (hasPackage('http-proxy-3')) await add('httpProxy3', part('http-proxy-3'));
}

async function startNameServers({ contender, scratch, tools }, servers) {
  const add = (name, process, addrs, op) =>
    servers.push({ name, process, tool: tools.dns, words: { addrs, op, keys: services } });
  const env = { BENCH_CHECKOUT: contender.stand.checkout };
  const address = await freeAddress();
  const ours = await startHelper('dns-part', [address, services, instancesEach], env);
  add('doozer', ours, address, 'get');
  add('doozerSrv', ours, address, 'srv');
  if (!hasProgram('dnsmasq')) return;
  const theirs = await freeAddress();
  add('dnsmasq', await startDnsmasq(scratch, theirs), theirs, 'get');
}

/** Starts nginx as a single process with keep-alive upstream connections, to match the gateway. */
function startNginx(scratch, address, instance) {
  const folder = mkdtempSync(join(scratch, 'nginx-'));
  const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'];
  const settings = `daemon off; master_process off; pid nginx.pid; events {}
    http {
      access_log off; proxy_max_temp_file_size 0; keepalive_requests 1000000000;
      ${temporary.map((name) => `${name}_temp_path ${name};`).join(' ')}
      upstream web { server ${instance}; keepalive ${clients}; }
      server {
        listen ${address};
        location / { proxy_pass http://web; proxy_http_version 1.1; proxy_set_header Connection ""; }
      }
    }`;
  writeFileSync(join(folder, 'nginx.conf'), settings);
  return startPeer('nginx', ['-p', folder, '-c', 'nginx.conf', '-e', 'stderr'], folder, address);
}

async function startTraefik(scratch, address, instance) {
  const folder = mkdtempSync(join(scratch, 'traefik-'));
  const http = {
    routers: { web: { rule: 'PathPrefix(`/`)', service: 'web' } },
    services: { web: { loadBalancer: { servers: [{ url: `http://${instance}` }] } } },
  };
  const routes = join(folder, 'routes.yml');
  writeFileSync(routes, JSON.stringify({ http }));
  const words = [
    ...['--global.checkNewVersion=false', '--global.sendAnonymousUsage=false'],
    ...[`--entryPoints.web.address=${address}`, `--providers.file.filename=${routes}`],
  ];
  const peer = await startPeer('traefik', words, folder, address);
  await poll('traefik to load its route', async () => {
    const response = await fetch(`http://${address}/`, { method: 'HEAD' });
    return response.ok;
  });
  return peer;
}

/** Serves the same names as dns-part.mjs from a hosts file, with no upstream server. */
function startDnsmasq(scratch, address) {
  const folder = mkdtempSync(join(scratch, 'dnsmasq-'));
  const hosts = Array.from(
    { length: services * instancesEach },
    (_, i) => `10.1.${i >> 8}.${i & 0xff} web-${i % services}.service.doozer\n`,
  );
  writeFileSync(join(folder, 'hosts'), hosts.join(''));
  const [host, port] = address.split(':');
  const words = [
    ...['--keep-in-foreground', '--conf-file=/dev/null', '--no-resolv', '--no-hosts', '--pid-file'],
    ...[`--addn-hosts=${join(folder, 'hosts')}`, `--user=${userInfo().username}`],
    ...['--bind-interfaces', `--listen-address=${host}`, `--port=${port}`, '--log-facility=-'],
  ];
  return startPeer('dnsmasq', words, folder, address);
}

async function startPeer(command, words, folder, address) {
  const peer = start(command, words, { log: join(folder, 'log') });
  await poll(`${command} to listen`, () => {
    peer.expectRunning();
    return isListening(address);
  });
  return peer;
}

const hasProgram = (command, word = '-v') => spawnSync(command, [word]).status === 0;

function hasPackage(name) {
  try {
    createRequire(import.meta.url).resolve(name);
    return true;
  } catch {
    return false;
  }
}
