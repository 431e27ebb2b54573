// Fuzzes the parser for the input of `doozer txn`.
import { ensure, ensureEqual, unlessRejected } from '../check.mjs';
import { load } from '../load.mjs';
import { concat, encodeText, mutateBytes, textGenerator } from '../mutate.mjs';

const { quote, unquote } = await load('base/quoted');
const { parseTransaction } = await load('cli/doozer/txn/txn-text');
const client = await load('client/index');

const compares = [
  'exists /a',
  'absent /b # comment',
  'created /a > 0',
  'changed /a != 41',
  'value /a = "x\\n\\xff"',
  'lease /a = 0',
  'lease /a != 7',
];
const operations = [
  'set /a 41 "\u00e9 \\"q\\"" lease 7',
  'set /a ""',
  'del /b -1',
  'get /a',
  'create /q/ "job"',
  'count /n -5',
];

const errors = ['CliError', 'ERR_BAD_ARGUMENT', 'ERR_TOO_LARGE'];
const parse = (text) => unlessRejected(errors, () => parseTransaction(text, client));

export const parsers = [
  {
    name: 'transaction',
    weight: 4,
    generate: textGenerator(
      compares.flatMap((compare) =>
        operations.map((it, i) => `${compare}\nthen\n${it}\nelse\n${operations.at(i - 1)}\n`),
      ),
      [...'"\\#=<> \n', '\\x', '!=', 'then\n', 'else\n', ' lease ', ' -1', ' 0', ...operations],
    ),
    run(text) {
      const transaction = parse(text);
      if (transaction === null) return false;
      if (!text.includes('\r')) {
        const saved = `\ufeff${text.replaceAll('\n', ' \r\n')}`;
        ensureEqual(
          parse(saved),
          transaction,
          'a BOM, CRLF and trailing spaces must not change the result',
        );
      }
      return true;
    },
  },
  {
    name: 'quoting',
    generate: (random) => mutateBytes(encodeText('a "b"\\\n\u00e9'), random),
    run(bytes) {
      const line = quote(bytes);
      ensure(!/[\n\r]/.test(line), 'a quoted value must be a single line');
      ensureEqual(concat([unquote(line, 0).bytes]), bytes, 'round trip');
      return unquote(`"${Buffer.from(bytes)}"`, 0).kind === 'bytes';
    },
  },
];
