// A shop that must run only once: `shop.ts PORT DIRECTORY LOG`. It stores orders in DIRECTORY. It
// appends its identity to LOG before each write and periodically. LOG is shared by all machines, so
// it reveals two shops running at once.
import { appendFileSync, mkdirSync, readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { basename, join } from 'node:path';

const [port = '', directory = '', log = ''] = process.argv.slice(2);
const self = [process.env['DOOZER_LOCK_TOKEN'], basename(process.cwd()), process.pid].join(' ');
const logIntervalMs = 20;

mkdirSync(directory, { recursive: true });
const file = join(directory, 'orders');
appendFileSync(file, '');
const orders = new Set(readFileSync(file, 'utf8').split('\n'));
const logIdentity = (): void => appendFileSync(log, `${self}\n`);

createServer((request, response) => {
  const order = request.url?.slice(1) ?? '';
  request.resume();
  if (request.method !== 'PUT') return void response.end([...orders].join('\n'));
  if (!orders.has(order)) {
    logIdentity();
    appendFileSync(file, `${order}\n`);
    orders.add(order);
  }
  response.end(self);
}).listen(Number(port));
logIdentity();
setInterval(logIdentity, logIntervalMs);
