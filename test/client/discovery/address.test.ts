import { expect, test } from 'vitest';
import { parseAddress, parseListenAddress } from '../../../src/client/discovery/address.ts';

test.each(['node\u0010', 'node\u0000:80', '[::\t1]:80'])(
  'rejects a control character: %j',
  (text) => {
    expect(parseAddress(text)).toBeNull();
    expect(parseListenAddress(text)).toBeNull();
  },
);
