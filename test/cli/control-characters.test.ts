// @slow
import { afterAll, beforeAll, expect, it } from 'vitest';
import { quote, unquote } from '../../src/base/display/quoted.ts';
import { doozer } from '../../src/cli/doozer/main.ts';
import { formatPrettyLine } from '../../src/io/system/logger.ts';
import { TestNodes } from '../server/daemon/support/test-nodes.ts';
import { FakeTerminal } from './fake-terminal.ts';

const text = 'a\u001b[2J\u0007\r\u007f\u009b\u202e\u2028é\nforged';
const control = /[^\P{Cc}\n]|[\u2028\u202e]/u;
const testNodes = new TestNodes();
let address;

beforeAll(async () => {
  const node = await testNodes.start('0');
  address = node.address;
  const client = await testNodes.clientWith({ addresses: [address], client: text });
  const instance = { address: '10.0.0.1:80', static: true };
  const files = {
    '/value': text,
    '/route/shop.example': { '/': { service: 'web', tag: text } },
    '/route/old.example': { '/': { service: 'web', tag: text } },
    '/route/path.example': { [text]: 'web' },
    '/route/name.example': { '/': text },
    '/service/web/a': { ...instance, tags: [text], state: 'failing', reason: text },
    '/service/web/b': { ...instance, address: text },
    '/service/web/c': { ...instance, ports: { [text]: 0 } },
  };
  for (const [path, body] of Object.entries(files)) {
    await client.set(path, typeof body === 'string' ? body : JSON.stringify(body));
  }
  await client.lock('/lock/a', { body: text });
  await client.campaign('/elected', text);
});
afterAll(() => testNodes.end());

async function run(line, isOutputTty = false, input = '') {
  const terminal = new FakeTerminal(input, { DOOZER_URI: `doozer:?ca=${address}` });
  await doozer(line.split(' '), Object.assign(terminal, { isOutputTty }));
  return Buffer.from(terminal.output, 'latin1').toString() + terminal.errors;
}

it.each([
  'route',
  'route old.example other',
  'route name.example web',
  'services',
  'services web',
  'locks',
  'clients',
  'txn',
  '--json route',
  '--json services web',
  '--json get /value',
])('`%s` prints stored text without control characters or extra lines', async (line) => {
  const output = await run(line, false, 'then\nget /value\n');
  expect(output).toContain('[2J');
  expect(output).not.toMatch(control);
  expect(output).not.toMatch(/^forged/m);
});

it.each(['get /value', '-r 1 wait /value', 'elect /elected'])(
  '`%s` escapes a value only on a terminal',
  async (line) => {
    expect(await run(line)).toContain(text);
    expect(await run(line, true)).toContain(
      'a\\u001b[2J\\u0007\\u000d\\u007f\\u009b\\u202e\\u2028é\nforged',
    );
  },
);

it('escaped output still parses to the stored value', async () => {
  expect(JSON.parse(await run('--json get /value')).body).toBe(text);
  const bytes = Buffer.from(`${text}😀`);
  expect(quote(bytes)).not.toMatch(control);
  expect(unquote(quote(bytes), 0).bytes).toEqual(new Uint8Array(bytes));
});

it('a log line on a terminal contains no control characters except its own colours', () => {
  const line = formatPrettyLine(JSON.stringify({ level: 'info', msg: text, reason: text }));
  expect(line.slice(line.indexOf('"'))).not.toMatch(control);
});
