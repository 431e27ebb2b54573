import { expect, test } from 'vitest';
import { utf8 } from '../../../src/base/index.ts';
import { previewBody } from '../../../src/core/secrets/excerpts.ts';
import { maskSecrets, maskSecretsInReason, maskVersions } from '../../../src/core/secrets/index.ts';

const random = 'q7Zr2Lm9Xw4Tb8Kd1Vn6';

/** Each case has a path and a value, whose secrets are between « and ». */
const cases = [
  // By the file's name.
  ...`STRIPE_SECRET_KEY password db.passwd DB_PASS DBPASS MASTERKEY PGPASSWORD PROXY_PASSWORD token githubToken apiKey APIKey
    API_KEY_OLD SECRET_KEY_BASE AWS_SECRET_ACCESS_KEY PASSWORD_DB tls.key credentials.json password= secrets/db
    SECRET_URL PASSWORD_ADMIN_USER`
    .split(/\s+/)
    .map((name) => [`/app/${name}`, '«hunter2»']),
  ...`KEYBOARD_LAYOUT cache_key_prefix CACHE_KEY token_ttl MAX_TOKENS PASSWORD_MIN_LENGTH PASSWORD_FILE
    secretName AWS_ACCESS_KEY_ID PUBLIC_KEY monkey passenger bypass author tokenizer proxy_pass`
    .split(/\s+/)
    .map((name) => [`/app/${name}`, random]),
  ['/app/PIN_PASSWORD', '«1234»'],
  ['/app/REQUIRE_PASSWORD', 'true\n'],
  ['/app/password', ''],
  ['/app/MAPS_KEY', `«${random}»`],
  ['/app/LOOKUP_KEY', 'orders-2024-archive'],
  ['/token-service/replicas', '3'],
  ...[
    // URLs.
    'postgres://app:«hunter2»@db:5432/shop',
    'redis://:«p@ss/w:rd»@cache',
    'amqp://a:1,amqp://b:«x»@two',
    'https://token:«abc»@example.org/path',
    '{"url":"mysql:\\/\\/app:«x»@db"}',
    'app:«hunter2»@tcp(db:3306)/shop',
    'https://example.org/?user=a&access_token=«abc»&page=2',
    'postgres://app:«123/x»@db',
    'https://example.org:8443/ann ssh://git@example.org:22/a http://[::1]:80/@b http://token:80/',
    `https://«${random}»@example.org/a.git`,
    // JSON.
    '{"password":\n  "«x»"}',
    '{"user":"a","password":"«x\\"y»","port":1}',
    '{"pin_password": «1234», "token": null, "token_ttl": 30}',
    '{"auth":{"token":«{"ttl":3,"id":"x"}»,"n":1}}',
    '{"password":«{"db":"x"}»}',
    '{"password":\n«{\n"db":"x"\n}»}',
    '[{"value":"«x»","name":"DB_PASSWORD"},{"value":"1","name":"PORT"}]',
    '[{"name":"PORT","value":"1"},{"name":"TOKEN","type":"text","value":"«x»"}]',
    '{"api_keys":«["a","]"]»,"n":1}',
    '{"secrets":«{"db":"x"}»,"n":1}',
    '{"inner":"{\\"password\\":\\"«x\\\\\\"y»\\",\\"n\\":1}"}',
    '{"dsn":"host=db password=«x»","n":1}',
    '[{"name":"DB_PASSWORD","value":"«x»"},{"name":"PORT","value":"1"}]',
    '{"password":"«truncated»',
    // YAML.
    'db:\n  password: «two words»\n  host: db\n',
    "password: '«it''s»'\nport: 1",
    'private_key: «|\r\n  one\r\n\r\n  two»\r\nport: 1',
    'password:«\n  next line»\nport: 1',
    'passwords:«\n- a\n- b»\nport: 1',
    '- token: «a»\n- user: b',
    'env:\n- name: API_TOKEN\n  value: «x»\n- name: PORT\n  value: "1"',
    'env:\n- value: «x»\n  name: API_TOKEN\n- value: "1"\n  name: PORT',
    'env:\n- name: PORT\n  value: "1"\n- name: API_TOKEN\n  value: «x»',
    'password:«\n  db:\n    main: x»\nport: 1',
    'secretName: tls\nimagePullSecrets:\n- name: registry\nkey: app',
    // TOML and INI.
    '[db]\nport = 1\n[secrets] # all\n«db = "x"\nids = [\n[1, 2]\n]»\n\n[web]\nport = 2',
    '[[app.credentials]]\r\n«db=x»\r\n[tokens]',
    'password = «{ db = "x" }»\nport = 1',
    // Command lines and forms.
    'run --user a --password «x --port 1»\nnext',
    'run --no-password --token-ttl 3 --password "«x y»" --port 1',
    '["--password", "«x»", "--port", "1"]',
    'args:\n- --password\n- «x»\nport: 1',
    'user[name]=a&user[password]=«x&page=2»',
    'user%5Bpassword%5D=«x»',
    // .env and similar.
    'A=1\nexport DB_PASSWORD=«a"b c»\nKEYBOARD_LAYOUT=de\ntoken_ttl=30',
    'SECRET="«one\ntwo»"\n# OLD_TOKEN=«x»\nB=2',
    'PASSWORD="«ab"cd»\nB=2',
    'PASSWORD=«{noop}x»\nSECRET=«[x]y»',
    `MAPS_KEY=«${random}»\nCACHE_KEY=${random}`,
    'PASSWORD=\nTOKEN=$' + '{FROM_VAULT}\nUSE_TOKEN=false',
    'Authorization: «Basic eDp5»',
    // By their form.
    '-----BEGIN RSA PRIVATE KEY-----«\nabc\n»-----END RSA PRIVATE KEY-----\n',
    '-----BEGIN CERTIFICATE-----\nabc\n-----END CERTIFICATE-----\n',
    `use «sk_test_${random}», not pk_test_${random}`,
    '«eyJhbGciOiJub25lIn0.eyJhIjoxfQ.c2ln»',
    `curl -H "X: Bearer «${random}»"`,
  ].map((value) => ['/app/config', value]),
];

test.each(cases)('masks %s with %j alike in listings and on the page', (path, marked) => {
  const text = marked.replace(/[«»]/g, '');
  const masked = marked.replace(/«[^»]*»/g, '(hidden)');
  expect(maskVersions(path, [text])).toEqual(masked === text ? null : [masked]);
  expect(Object.values(previewBody(utf8(text), path))).toEqual([
    masked.replace(/\s+/g, ' ').trim(),
  ]);
});

test('masks a password that the end of an excerpt cuts', () => {
  expect(maskSecrets('/url', 'redis://a:hunter2@cache', 13)).toBe('redis://a:(hidden)');
});

test('masks a long JSON value on the line after its name', () => {
  const text = `{"password":\n"${'x'.repeat(300)}"}`;
  expect(maskSecrets('/config', text)).toBe('{"password":\n"(hidden)"}');
});

test('marks the secrets that changed between two versions', () => {
  expect(maskVersions('/env', ['TOKEN=a\nSECRET=b', 'TOKEN=a\nSECRET=c'])).toEqual([
    'TOKEN=(hidden)\nSECRET=(hidden)',
    'TOKEN=(hidden)\nSECRET=(hidden, changed)',
  ]);
});

test('marks a secret that has moved to another field', () => {
  expect(maskVersions('/env', ['TOKEN=b\nOLD_TOKEN=a', 'TOKEN=b\nOLD_TOKEN=b'])?.[1]).toContain(
    'OLD_TOKEN=(hidden, changed)',
  );
});

test.each([
  'login failed password=«hunter3»',
  'login failed: password: «hunter3»',
  'password: «SECret was rejected»',
  'invalid token: it has expired; DB_PASSWORD="«two words»" was sent',
  'status 401: {"apiKey":"«hunter3»","user":"app"}',
  'GET /health?token=«hunter3»&full=1 timed out',
  'cannot reach postgres://app:«hunter3»@db',
  'password authentication failed for user "app": token_ttl=5',
])('masks the reason %s', (reason) => {
  const masked = reason.replace(/«.*»/, '(hidden)');
  expect(maskSecretsInReason(reason.replace(/[«»]/g, ''))).toBe(masked);
  expect(maskSecretsInReason(masked)).toBe(masked);
});

// Quadratic time would exceed the test's timeout.
test('masks long repetitions of the parts that start a search @slow', () => {
  const parts = [
    'a',
    ' ',
    'key=',
    'token:\n ',
    'secrets:["',
    '://a:',
    ':a',
    'eyJ',
    'eyJa.',
    '"a":\n"',
    '--key ',
    'value:"\nname:token ',
    '\n[token]',
    '\n',
  ];
  for (const part of parts) {
    const text = `x${part.repeat(2 ** 19 / part.length)} ://a:hunter2@b`;
    expect(maskSecrets('/key', text).includes('hunter2'), part).toBe(false);
  }
});
