// @slow
// Workers of this build and of the latest release share a job.
import { once } from 'node:events';
import { expect, it, onTestFinished } from 'vitest';
import { freePorts } from '../../firedrills/support/processes.ts';
import { eventually } from '../support/until.ts';
import { connectReleased, patienceMs, Sandbox } from './support.ts';

it('shares a job with the latest release, until its count is converted', async () => {
  const sandbox = new Sandbox();
  onTestFinished(() => sandbox.remove());
  const address = `127.0.0.1:${(await freePorts(1))[0]}`;
  sandbox.start('released', `doozerd -l ${address} -w false --data-dir data`);
  const current = await sandbox.client(address);
  const released = await connectReleased(sandbox.install('released'), [address]);
  onTestFinished(() => released.close());

  const owners = [];
  const start = (client, name, count, options = {}) => {
    const stop = new AbortController();
    const task = async ({ checkpoint, id, save, signal }) => {
      const stopped = once(signal, 'abort');
      owners[id] = `${checkpoint?.text() ?? ''}${name}`;
      await save(owners[id]);
      await stopped;
    };
    const all = { ...options, name, lengthMs: patienceMs, signal: stop.signal };
    const done = client.share('/job', count, task, all);
    return () => {
      stop.abort();
      return done;
    };
  };
  const expectOwners = (expected) => eventually(() => expect(owners).toEqual(expected));

  const stopOld = start(released, 'o', 2);
  await expectOwners(['o', 'o']);
  const stopNew = start(current, 'n', 2);
  await expectOwners(['o', 'on']);
  await stopOld();
  await expectOwners(['on', 'on']);
  const stopLast = start(released, 'p', 2);
  await expectOwners(['onp', 'on']);
  await stopNew();
  await expectOwners(['onp', 'onp']);

  const convert = (old) => [...old].map(([id, { body }]) => [Number(id) + 1, body]);
  const stopConverted = start(current, 'c', 3, { convert });
  await stopLast();
  await expectOwners(['c', 'onpc', 'onpc']);
  await stopConverted();
});
