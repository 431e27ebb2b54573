import { expect, test } from 'vitest';
import { limits, utf8 } from '../../../../src/base/index.ts';
import { ServiceMirror } from '../../../../src/server/api/http/service-mirror.ts';
import { FakeClock } from '../../../support/fake-clock.ts';
import { until } from '../../../support/until.ts';

test('forgets expired instances of services that no client queries', async () => {
  const clock = new FakeClock();
  let watcher = null;
  const node = {
    isServing: () => true,
    onDiverged: () => () => {},
    view: () => ({ files: { scan: () => [] }, revision: 1 }),
    watch: (_glob, _from, given) => {
      watcher = given;
      return () => {};
    },
  };
  const memory = { reserve: () => ({ resize() {}, release() {} }) };
  const mirror = new ServiceMirror({ node, clock, memory, errors: null, onChange: () => {} });
  void mirror.catchUp();
  await until(() => watcher !== null);
  const body = utf8('{"address":"10.0.0.1:80"}');
  for (const name of ['old', 'recent']) {
    await clock.advance(2 * limits.serviceLengthMs);
    watcher.onEvent({ kind: 'set', path: `/service/${name}/a`, body, lease: 7 });
    watcher.onEvent({ kind: 'delete', path: `/service/${name}/a` });
  }
  expect([...mirror.serviceNames()]).toEqual(['recent']);
});
