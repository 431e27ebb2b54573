import { describe, expect, it } from 'vitest';
import { parseAddress, parseListenAddress, parseUri } from '../../../src/client/discovery/index.ts';

describe('parseAddress()', () => {
  it.each([
    ['127.0.0.1:8046', '127.0.0.1:8046'],
    ['127.0.0.1', '127.0.0.1:8046'],
    ['node-1.example', 'node-1.example:8046'],
    ['localhost:1', 'localhost:1'],
    ['localhost:65535', 'localhost:65535'],
    ['[::1]:9000', '[::1]:9000'],
    ['[::1]', '[::1]:8046'],
    ['::1', '[::1]:8046'],
    ['fe80::1', '[fe80::1]:8046'],
    [' 127.0.0.1:32502\r\n', '127.0.0.1:32502'],
    ['\ufeff\u200bnode-1:1\u00a0', 'node-1:1'],
  ])('parses %j as %j', (text, address) => {
    expect(parseAddress(text)).toBe(address);
  });

  it.each([
    '',
    ':8046',
    'a:',
    'a:0',
    'a:65536',
    'a:x',
    'a:-1',
    'a b',
    'a/b',
    'a:1:2',
    '[::1',
    '[::1]x',
    '[]:1',
    'x@y',
    'db^1',
    'a\\b',
    'a%41',
    '999.1.1.1',
    '1::2::3',
    'fe80::1%eth0',
    '8046',
  ])('rejects %j', (text) => {
    expect(parseAddress(text)).toBe(null);
  });

  it.each([
    ['127.0.0.1', '127.0.0.1:8046'],
    [' ::1', '[::1]:8046'],
    [':0', '0.0.0.0:0'],
    ['[fe80::1%eth0]:1', '[fe80::1%eth0]:1'],
    ['', null],
    ['8046', null],
    ['db^1:1', null],
    ['a:65536', null],
  ])('parses the listen address %j as %j', (text, address) => {
    expect(parseListenAddress(text)).toBe(address);
  });
});

describe('parseUri()', () => {
  const uri = {
    kind: 'uri',
    clusterName: null,
    addresses: [] as string[],
    prefer: [] as string[],
    secret: null,
    tls: null,
  };

  it.each([
    ['doozer:?ca=127.0.0.1:8046', { addresses: ['127.0.0.1:8046'] }],
    ['doozer:?ca=h', { addresses: ['h:8046'] }],
    ['doozer:?ca=a:1&ca=b:2', { addresses: ['a:1', 'b:2'] }],
    ['doozer:?ca=a:1;ca=b:2', { addresses: ['a:1', 'b:2'] }],
    ['doozer:?ca=a:1&ca=a:1', { addresses: ['a:1'] }],
    ['doozer:?ca=a:1&prefer=r&prefer=s:2', { addresses: ['a:1'], prefer: ['r:8046', 's:2'] }],
    ['doozer:?cn=prod', { clusterName: 'prod' }],
    ['doozer:?cn=one&cn=two', { clusterName: 'one' }],
    ['doozer:?ca=a:1&sk=s%26cret+x%2B', { addresses: ['a:1'], secret: 's&cret x+' }],
    ['doozer:?ca=a:1&sk=', { addresses: ['a:1'], secret: '' }],
    ['doozer:?ca=a:1&sk=a=b', { addresses: ['a:1'], secret: 'a=b' }],
    ['doozer:?ca=a:1&sk=%C3%BC', { addresses: ['a:1'], secret: '\u00fc' }],
    ['doozer:?c%61=a%3A1', { addresses: ['a:1'] }],
    ['doozer:?&ca=a:1&&', { addresses: ['a:1'] }],
    ['doozer:?ca=a:1&un=me&other=x&word', { addresses: ['a:1'] }],
    ['\ufeffdoozer:?ca=h&sk=x \r\n', { addresses: ['h:8046'], secret: 'x' }],
    ['\ufffd\ufffddoozer:?ca=h\r', { addresses: ['h:8046'] }],
    ['a, b:1', { addresses: ['a:8046', 'b:1'] }],
    ['[::1]', { addresses: ['[::1]:8046'] }],
    ['doozers:?ca=h', { addresses: ['h:8046'], tls: {} }],
    ['doozers:?ca=h&tlsca=/a/ca.pem', { addresses: ['h:8046'], tls: { caFile: '/a/ca.pem' } }],
    [
      'doozers:?cn=prod&tlscert=c%26.pem&tlskey=k.pem',
      { clusterName: 'prod', tls: { certFile: 'c&.pem', keyFile: 'k.pem' } },
    ],
  ])('parses %s', (text, expected) => {
    expect(parseUri(text)).toEqual({ ...uri, ...expected });
  });

  it.each([
    ['ws://127.0.0.1:8046', 'must begin'],
    ['', 'must begin'],
    ['doozer:', 'must begin'],
    ['doozer?:ca=a:1', 'must begin'],
    ['doozerd:?ca=a:1', 'must begin'],
    ['DOOZER:?ca=a:1', 'must begin'],
    ['doozerss:?ca=a:1', 'must begin'],
    ['doozer:?ca=a:1&tlsca=x', '"tlsca" requires TLS, so the URI must begin with "doozers:?"'],
    ['doozers:?ca=a:1&tlscert=x', '"tlscert" and "tlskey" must be given together'],
    ['doozers:?ca=a:1&tlsca=', 'the file name after "tlsca=" is empty'],
    ['doozer:?', 'needs an address'],
    ['doozer:?sk=x', 'needs an address'],
    ['doozer:?ca=', '"" is not a valid address'],
    ['doozer:?ca=a:port', '"a:port" is not a valid address'],
    ['doozer:?cn=', 'is empty'],
    ['doozer:?ca=%', 'hexadecimal'],
    ['doozer:?ca=a:1&sk=%zz', 'hexadecimal'],
    ['doozer:?ca=a:1&sk=%ff', 'hexadecimal'],
  ])('rejects %j with a reason', (text, reason) => {
    const parsed = parseUri(text);
    expect(parsed).toMatchObject({ kind: 'invalid' });
    expect(parsed.kind === 'invalid' && parsed.reason).toContain(reason);
  });

  it('never includes the secret in the reason', () => {
    for (const text of [
      'doozer?ca=a&sk=hush',
      'doozer:?ca=:&sk=hush',
      'doozer:?sk=hush',
      'doozer:?sk=hush%',
      'doozer:?ca=h:1?sk=hush',
      'doozer:?ca=h:1%26sk=hush',
    ]) {
      const parsed = parseUri(text);
      expect(parsed.kind === 'invalid' && parsed.reason).not.toContain('hush');
    }
  });
});
