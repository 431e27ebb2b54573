import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { afterAll, beforeAll, onTestFinished } from 'vitest';
import { TestNodes } from '../../server/daemon/support/test-nodes.ts';
import { frameworks } from './apps.ts';

/** Starts a node for the file. `open` starts an application in a new directory, or in that of `plan`. */
export function useNode() {
  const nodes = new TestNodes();
  let directoryCount = 0;
  const stage = {
    nodes,
    async open(framework, { client = stage.client, ...plan }) {
      const { directory = `/d${++directoryCount}` } = plan;
      const app = await frameworks[framework](client, { ...plan, directory });
      onTestFinished(async () => void (await app.close()));
      return { ...app, directory, list: () => stage.client.walk(`${directory}/*`).toArray() };
    },
  };
  beforeAll(async () => {
    stage.daemon = await nodes.start('single', { dataDirectory: null });
    stage.client = await nodes.client(stage.daemon);
  });
  afterAll(() => nodes.end());
  return stage;
}

/** Returns the requests below `directory` that any client sends during `work`. */
export async function trace(directory, work) {
  const calls = [];
  const record = ({ kind, path }) => {
    if (kind === 'transact' || path?.startsWith(directory)) calls.push(kind);
  };
  subscribe('tracing:doozer:request:start', record);
  try {
    await work();
  } finally {
    unsubscribe('tracing:doozer:request:start', record);
  }
  return calls;
}

export async function repeat(count, step) {
  const results = [];
  while (results.length < count) results.push(await step());
  return results;
}
