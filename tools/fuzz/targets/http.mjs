// Request targets, query strings and conditions of the HTTP interface, and request heads at the gateway.
import { ensure, ensureEqual, unlessRejected } from '../check.mjs';
import { load } from '../load.mjs';
import { textGenerator } from '../mutate.mjs';

const { isProxyRejection, parseRequestHead } = await load('agent/gateway/proxy/head');
const { Preconditions } = await load('server/api/http/preconditions');
const { QueryParameters, parseTarget, decodeTreePath } = await load('server/api/http/target');
const { parseCatalogQuery } = await load('core/catalog/index');
const { checkServiceName, normaliseRouteHost, normaliseRoutePath } =
  await load('core/services/index');

const problems = ['ERR_BAD_ARGUMENT', 'ERR_BAD_PATH', 'ERR_TOO_LARGE'];
const names = ['rev', 'length', 'list', 'limit', 'form', 'glob'];

const generateTarget = textGenerator(
  [
    '/v1/tree/svc/web?rev=41&length=1m30s',
    '/v1/tree/a%2Fb/%C3%A9/?list&limit=10&form=text',
    'http://node.example:8046/v1/tree/?glob=%2Fsvc%2F**&list=false',
    'https://[::1]:80?list=true',
    '/api//x\\y;v=1/%2e%2E/z',
    '*',
  ],
  [...'/?&=%;#@\\', '..', '/.', '%2e', '%2F', '%5c', '%25', '%ff', '%00', 'http://', ...names],
);
const generateHost = textGenerator(
  ['web.localhost', 'Shop.Example.:8080', '[fd00::1]:80', '10.0.0.1'],
  [...'.:[]@-_', ':80', 'a.'],
);

/** Node passes request lines and headers to the application as Latin-1. */
const latin1 = (text) => Buffer.from(text).toString('latin1');

function readTarget(url) {
  const { path, query } = parseTarget({ url, headers: {} });
  const name = decodeTreePath(path.replace(/^\/v1\/tree/, ''));
  ensure(
    !name
      .split('/')
      .slice(1)
      .some((part) => /^\.\.?$/.test(part)),
    'a path must have no dot segments',
  );
  const parameters = new QueryParameters(query, names);
  // URLSearchParams uses form encoding, where a plus means a space, and it drops a leading question
  // mark.
  const reference = new URLSearchParams(`?${query.replaceAll('+', '%2B')}`);
  for (const key of /^[ -~]*$/.test(query) ? names : []) {
    ensureEqual(
      parameters.text(key),
      reference.get(key),
      'query parameters must match URLSearchParams',
    );
  }
  const numbers = [
    parameters.revision('rev'),
    parameters.integer('limit'),
    parameters.duration('length', 1, 1e9),
  ];
  ensure(
    numbers.every((n) => n === null || Number.isSafeInteger(n)),
    'numbers must be safe integers',
  );
  parameters.flag('list');
  parameters.choice('form', ['text', 'json']);
  return true;
}

export const parsers = [
  {
    name: 'target',
    weight: 2,
    generate: (random) => latin1(generateTarget(random)),
    run: (url) => unlessRejected(problems, () => readTarget(url)),
  },
  {
    name: 'catalog query',
    generate: textGenerator(
      [
        '/v1/health/service/web?passing=1&tag=a+b%3Dc&index=4294967297&wait=60000ms&stale=',
        '/v1/health/state/any?dc=dc1',
        '/v1/prometheus/targets?service=web&port=metrics',
      ],
      [...'/?&=%+-.', '%2F', '%ff', 'index=', 'wait=', 'tag=', '99999999999999999'],
    ),
    run(url) {
      const { path, query } = parseTarget({ url: latin1(url), headers: {} });
      const rejections = ['ERR_BAD_ARGUMENT', 'ERR_UNKNOWN_VERB'];
      const parsed = unlessRejected(rejections, () => parseCatalogQuery('GET', path, query));
      if (parsed === null) return false;
      const { blockingIndex, selection, waitMs } = parsed;
      ensure([blockingIndex, waitMs].every(Number.isSafeInteger), 'numbers must be safe integers');
      ensure(checkServiceName(selection.service ?? 'all') === null, 'the name must be valid');
      return true;
    },
  },
  {
    name: 'conditions',
    generate: textGenerator(['"41"', 'W/"7", "8" ,"x"', '*'], ['"', 'W/', ',', '*', '"12"']),
    run(text, random) {
      const headers = { [random.pick(['if-match', 'if-none-match'])]: text };
      const conditions = unlessRejected(problems, () => new Preconditions(headers));
      if (conditions === null) return false;
      const { guessedCurrentRevision } = conditions;
      if (guessedCurrentRevision !== null)
        ensureEqual(
          conditions.evaluate(guessedCurrentRevision),
          'holds',
          'the preconditions must hold for their guessedCurrentRevision',
        );
      return true;
    },
  },
  {
    name: 'gateway head',
    weight: 2,
    generate(random) {
      const url = random.oneIn(4) ? '/' : latin1(generateTarget(random));
      const host = random.oneIn(2) ? 'web.localhost' : latin1(generateHost(random));
      return { url, host, size: url.length + host.length };
    },
    run({ url, host }, random) {
      const method = random.pick(['GET', 'OPTIONS']);
      const rawHeaders = ['Host', host];
      const head = parseRequestHead({
        url,
        method,
        httpVersion: '1.1',
        headers: { host },
        rawHeaders,
      });
      if (isProxyRejection(head)) return false;
      ensureEqual(
        normaliseRoutePath(head.path),
        head.path,
        'normalising a path twice must not change it',
      );
      if (head.host !== '')
        ensureEqual(
          normaliseRouteHost(head.host),
          head.host,
          'normalising a host twice must not change it',
        );
      return true;
    },
  },
];
