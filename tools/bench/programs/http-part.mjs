// A server for the `gateway` case. `instance ADDRESS SIZE` responds to every request with SIZE bytes.
// `PROXY ADDRESS INSTANCE` runs the named proxy in front of that instance.
import { Agent, createServer } from 'node:http';
import { createRequire } from 'node:module';
import { loadModule } from '../load-module.mjs';

const [name, address, argument] = process.argv.slice(2);
const [host, port] = address.split(':');
const keepAlive = { keepAlive: true, maxSockets: Number.POSITIVE_INFINITY };

const parts = {
  instance: async () => {
    const body = Buffer.alloc(Number(argument), 'v');
    const headers = { 'content-type': 'text/plain', 'content-length': body.length };
    listen((_, response) => response.writeHead(200, headers).end(body));
  },
  doozer: async () => {
    const { HttpProxy } = await loadModule('agent/gateway', 'proxy/proxy.ts');
    const { clock, logger, tableOf } = await import('./gateway-table.mjs');
    const directory = tableOf([{ service: 'web', address: argument }]);
    await new HttpProxy({ directory, clock, logger }).listen(address);
  },
  'http-proxy-3': async () => {
    const { createProxyServer } = createRequire(import.meta.url)('http-proxy-3');
    const proxy = createProxyServer({
      target: `http://${argument}`,
      agent: new Agent(keepAlive),
      xfwd: true,
    });
    listen((request, response) => proxy.web(request, response));
  },
};

function listen(answer) {
  const server = createServer(answer);
  server.keepAliveTimeout = 75_000;
  server.listen(Number(port), host);
}

await parts[name]();
console.log('ready');
