import { expect, onTestFinished, test } from 'vitest';
import { connect } from '../../../../src/client/connect/index.ts';
import {
  doozerVerbs,
  emptyDoozerRequest,
  encodeDoozerRequest,
} from '../../../../src/protocol/legacy/index.ts';
import { ServedNode } from './support/served.ts';

async function serve(isMember: boolean, rw = '') {
  const served = await ServedNode.open({
    isMemberMachine: () => isMember,
    isLinkedFrom: (id) => id === 'A'.repeat(16),
    secrets: { rw, ro: '' },
  });
  served.node.set('/a', 'value');
  return served;
}

async function canRead({ listener }, options = {}) {
  const client = await connect({
    addresses: [listener.address()],
    onlyThese: true,
    sessionLengthMs: null,
    ...options,
  });
  onTestFinished(() => client.close());
  return client.get('/a').then(
    () => true,
    ({ code }) => code !== 'ERR_ACCESS_DENIED' && code,
  );
}

test.each([true, false])(
  "every protocol serves anonymous clients only on a member's machine (%s)",
  async (isMember) => {
    const served = await serve(isMember);
    expect(await canRead(served)).toBe(isMember);
    const response = await fetch(`http://127.0.0.1:${served.port}/v1/tree/a`, {
      headers: { 'user-agent': 'doozerd' },
    });
    expect(await response.text()).toContain(isMember ? 'value' : 'all client URLs are local');
    const legacy = await served.dial();
    for (const [tag, verb] of [doozerVerbs.ACCESS, doozerVerbs.GET].entries())
      legacy.socket.write(encodeDoozerRequest({ ...emptyDoozerRequest, tag, verb, path: '/a' }));
    await legacy.until(() => legacy.responses.length === 2);
    expect(legacy.responses[1].value !== null).toBe(isMember);
  },
);

test('serves linked members, and clients with a secret, from any machine', async () => {
  const served = await serve(false);
  expect(await canRead(served, { client: `doozerd ${'A'.repeat(16)}` })).toBe(true);
  for (const client of ['doozerd', `doozerd ${'B'.repeat(16)}`, 'doozerd replica a:1'])
    expect(await canRead(served, { client }), client).toBe(false);
  const withSecret = await serve(false, 'secret');
  expect(await canRead(withSecret, { client: 'doozerd' })).toBe(false);
  expect(await canRead(withSecret, { secret: 'secret' })).toBe(true);
});
