// Measures throughput and latency of a closed loop of requests against three nodes.
import { fill, runLoad } from '../load.mjs';
import { startCluster } from '../systems/start.mjs';

export const keys = 10_000;
export const valueBytes = 256;
/**
 * Warm-up before the first round and before later rounds. doozer and ZooKeeper are JIT-compiled and
 * need about ten seconds of load.
 */
export const warmSeconds = { first: 15, later: 2 };

const allSystems = ['doozer', 'etcd', 'zookeeper'];
const rate = (target) => ({ key: 'opsPerS', unit: '/s', target });
const p50 = (target) => ({ key: 'p50Ms', unit: 'ms', target });
const p99 = (target) => ({ key: 'p99Ms', unit: 'ms', target });
/**
 * CPU time of the three nodes per request, which is more stable than the rate on a shared machine.
 */
const cost = { key: 'nodeUs', unit: 'us' };
const toPeer = (least, than = 'peer') => ({ than, least });

export const trafficCases = [
  trafficCase('put-1', 'put, 1 client', { op: 'put', clients: 1 }, [
    rate(),
    p50({ than: 'peer', most: 0.8 }),
    p99(),
    cost,
  ]),
  {
    ...trafficCase('put-paced', 'put, 1 client that pauses for 100 ms', {
      op: 'put',
      clients: 1,
      gapMs: 100,
    }),
    systems: ['doozer', 'etcd'],
    tool: 'etcd',
  },
  trafficCase('put-64', 'put, 64 clients', { op: 'put', clients: 64 }, [
    rate(toPeer(4)),
    p50(),
    p99({ than: 'peer', most: 0.33 }),
    cost,
  ]),
  trafficCase('put-256', 'put, 256 clients', { op: 'put', clients: 256 }, [
    rate(toPeer(5)),
    p50(),
    p99(),
    cost,
  ]),
  trafficCase('get-1', 'linearizable get, 1 client', { op: 'get', clients: 1 }),
  trafficCase('get-64', 'linearizable get, 64 clients', { op: 'get', clients: 64 }, [
    rate([toPeer(3, 'etcd'), toPeer(1.5, 'zookeeper')]),
    p50(),
    p99(),
    cost,
  ]),
  trafficCase('get-256', 'linearizable get, 256 clients', { op: 'get', clients: 256 }),
  trafficCase('put-4x64', 'put, 4 connections 64 deep', { op: 'put', clients: 4, depth: 64 }, [
    rate(toPeer(6)),
    p50(),
    p99(),
    cost,
  ]),
  trafficCase('get-4x64', 'linearizable get, 4 connections with 64 requests in flight each', {
    op: 'get',
    clients: 4,
    depth: 64,
  }),
  trafficCase('mixed-64', '90 gets to 10 puts, 64 clients', { op: 'mixed', clients: 64 }),
  nativeCase('native-put-1', 'put through our library, 1 client', { op: 'put', clients: 1 }),
  nativeCase('native-put-64', 'put through our library, 64 clients in one process', {
    op: 'put',
    clients: 64,
  }),
  nativeCase('native-put-256', 'put through our library, 256 clients in one process', {
    op: 'put',
    clients: 256,
  }),
  nativeCase('native-4x64', 'put through our library, 4 clients with 64 requests in flight each', {
    op: 'put',
    clients: 4,
    depth: 64,
  }),
  nativeCase('native-get-1', 'linearizable get through our library, 1 client', {
    op: 'get',
    clients: 1,
  }),
  nativeCase('native-get-64', 'linearizable get through our library, 64 clients in one process', {
    op: 'get',
    clients: 64,
  }),
  nativeCase('native-get-256', 'linearizable get through our library, 256 clients in one process', {
    op: 'get',
    clients: 256,
  }),
  nativeCase(
    'native-get-4x64',
    'linearizable get through our library, 4 clients with 64 requests in flight each',
    {
      op: 'get',
      clients: 4,
      depth: 64,
    },
  ),
  nativeCase('native-mixed-64', '90 gets to 10 puts through our library', {
    op: 'mixed',
    clients: 64,
  }),
  doozerOnlyCase(
    'http-put-64',
    'put over HTTP, 64 connections',
    { op: 'put', clients: 64 },
    'http',
  ),
  doozerOnlyCase('http-get-64', 'linearizable get over HTTP', { op: 'get', clients: 64 }, 'http'),
];

function nativeCase(name, about, spec) {
  return doozerOnlyCase(name, about, spec, 'native');
}

/** Creates a case that has no equivalent in etcd or ZooKeeper. */
function doozerOnlyCase(name, about, spec, program) {
  return { ...trafficCase(name, about, spec, undefined, program), systems: ['doozer'] };
}

function trafficCase(name, about, spec, metrics = [rate(), p50(), p99(), cost], program = null) {
  return {
    ...{ name, about, metrics, systems: allSystems },
    open: async (stage) => {
      const cluster = await startCluster(stage);
      const tool = getLoadTool(stage, program ?? stage.contender.system);
      const words = { addrs: cluster.addresses, keys, size: valueBytes };
      const secs = stage.options.secs;
      await fill(stage.tools[stage.contender.system], words);
      let warm = warmSeconds.first;
      return {
        round: async () => {
          const taken = await runLoad(
            tool,
            { ...words, depth: 1, ...spec, secs, warm },
            cluster.pids(),
          );
          warm = warmSeconds.later;
          const { bins, ...figures } = taken;
          const nodeUs = (figures.nodesCores / figures.opsPerS) * 1e6;
          return { ...figures, nodeUs, load: tool.name };
        },
        close: cluster.end,
      };
    },
  };
}

/**
 * Returns the load generator. Those that use the native protocol load it from the build under test.
 */
export function getLoadTool({ tools, contender }, program) {
  const tool = tools[program];
  return program === 'native' || program === 'watch'
    ? { ...tool, env: { BENCH_CHECKOUT: contender.stand.checkout } }
    : tool;
}
