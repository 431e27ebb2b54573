// An HTTP service: `service.ts NAME [DIRECTORY]`. It responds with its name, address and machine. With
// a directory it is the shop, which first commits each order to a SQLite database there.
import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { mkdirSync } from 'node:fs';
import { createServer } from 'node:http';
import { createInterface } from 'node:readline';
import { record } from './records.ts';

const [name = '', directory] = process.argv.slice(2);

async function openShop(path: string): Promise<(order: string) => Promise<unknown>> {
  const instance = randomUUID();
  record({ kind: 'shop-runs', instance });
  setInterval(() => record({ kind: 'shop-runs', instance }), 250);
  mkdirSync(path, { recursive: true });
  const sqlite = spawn('sqlite3', ['-bail', `${path}/shop.db`], {
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  sqlite.on('exit', () => process.exit(1));
  const lines = createInterface(sqlite.stdout)[Symbol.asyncIterator]();
  const query = async (sql: string): Promise<string> => {
    sqlite.stdin.write(`${sql};\n`);
    const { done, value } = await lines.next();
    return done ? process.exit(1) : value;
  };
  // By default, a power loss can bring back the journal of the last commit.
  await query('PRAGMA synchronous = EXTRA; SELECT 1');
  const integrity = await query('SELECT * FROM pragma_integrity_check LIMIT 1');
  const orders = await query(
    'CREATE TABLE IF NOT EXISTS orders (id); SELECT group_concat(id) FROM orders',
  );
  record({ kind: 'shop-opened', orders: orders.split(','), integrity });
  return (order) =>
    query(`INSERT INTO orders VALUES ('${order.replace(/[^\w-]/g, '')}'); SELECT 1`);
}

const store = directory === undefined ? null : await openShop(directory);
createServer(({ method, socket, url = '' }, response) => {
  const stored = method === 'POST' ? store?.(url) : null;
  const body = `${name} ${socket.localAddress} ${process.env['DRILL_HOST']}`;
  void Promise.resolve(stored).then(() => response.end(body));
}).listen(8080, '0.0.0.0');
