import { expect, test } from 'vitest';
import { quietHost } from '../rpc/support/quiet-host.ts';
import { FakePage, LiveViewFixture } from './support/page.ts';

test('only the pages of operators receive the paths in an alarm', async () => {
  const host = quietHost();
  host.alarms.raise({
    name: 'a',
    cause: '/shop/1 is lost',
    redactedCause: 'a file is lost',
    next: '',
  });
  host.alarms.setDetail('a', 'written by shop');
  const served = new LiveViewFixture(host);
  const reader = new FakePage(served.live, {
    node: served.node,
    scope: () => ({}),
    connections: () => [],
  });
  reader.hello();
  const pages = [served.page(), reader];
  for (const page of pages) page.ask({ kind: 'cluster', on: true });
  await served.pass(2000);
  const causes = pages.map((page) => {
    // The first message answers the request, and later ones are shared updates.
    const messages = page.all('cluster');
    expect(messages.length).toBeGreaterThan(1);
    return [...new Set(messages.map(({ alarms }) => alarms[0].cause))];
  });
  expect(causes).toEqual([['/shop/1 is lost; written by shop'], ['a file is lost']]);
});
