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

const everyone = ['doozer', 'etcd', 'zookeeper'];
const rate = (target) => ({ key: 'opsPerS', unit: '/s', target });
const p50 = (target) => ({ key: 'p50Ms', unit: 'ms', target });
const p99 = (target) => ({ key: 'p99Ms', unit: 'ms', target });
/**
 * CPU time of the three nodes per request, which is more stable than the rate on a shared machine.
 */
const cost = { key: 'nodeUs', unit: 'us' };
const toPeer = (least, than = 'peer') => ({ than, least });

export const trafficCases = [
  traffic('put-1', 'put, 1 client', { op: 'put', clients: 1 }, [
    rate(),
    p50({ than: 'peer', most: 0.8 }),
    p99(),
    cost,
  ]),
  traffic('put-64', 'put, 64 clients', { op: 'put', clients: 64 }, [
    rate(toPeer(4)),
    p50(),
    p99({ than: 'peer', most: 0.33 }),
    cost,
  ]),
  traffic('put-256', 'put, 256 clients', { op: 'put', clients: 256 }, [
    rate(toPeer(5)),
    p50(),
    p99(),
    cost,
  ]),
  traffic('get-1', 'linearizable get, 1 client', { op: 'get', clients: 1 }),
  traffic('get-64', 'linearizable get, 64 clients', { op: 'get', clients: 64 }, [
    rate([toPeer(3, 'etcd'), toPeer(1.5, 'zookeeper')]),
    p50(),
    p99(),
    cost,
  ]),
  traffic('get-256', 'linearizable get, 256 clients', { op: 'get', clients: 256 }),
  traffic('put-4x64', 'put, 4 connections 64 deep', { op: 'put', clients: 4, depth: 64 }, [
    rate(toPeer(6)),
    p50(),
    p99(),
    cost,
  ]),
  traffic('get-4x64', 'linearizable get, 4 connections 64 deep', {
    op: 'get',
    clients: 4,
    depth: 64,
  }),
  traffic('mixed-64', '90 gets to 10 puts, 64 clients', { op: 'mixed', clients: 64 }),
  native('native-put-1', 'put through our library, 1 client', { op: 'put', clients: 1 }),
  native('native-put-64', 'the same, 64 clients in one process', { op: 'put', clients: 64 }),
  native('native-put-256', 'the same, 256 clients in one process', { op: 'put', clients: 256 }),
  native('native-4x64', 'the same, 4 clients 64 deep', { op: 'put', clients: 4, depth: 64 }),
  native('native-get-1', 'linearizable get through our library, 1 client', {
    op: 'get',
    clients: 1,
  }),
  native('native-get-64', 'the same, 64 clients in one process', { op: 'get', clients: 64 }),
  native('native-get-256', 'the same, 256 clients in one process', { op: 'get', clients: 256 }),
  native('native-get-4x64', 'the same, 4 clients 64 deep', { op: 'get', clients: 4, depth: 64 }),
  native('native-mixed-64', '90 gets to 10 puts through our library', { op: 'mixed', clients: 64 }),
  own('http-put-64', 'put over HTTP, 64 connections', { op: 'put', clients: 64 }, 'http'),
  own('http-get-64', 'linearizable get over HTTP', { op: 'get', clients: 64 }, 'http'),
];

function native(name, about, spec) {
  return own(name, about, spec, 'native');
}

/** Creates a case that has no equivalent in etcd or ZooKeeper. */
function own(name, about, spec, program) {
  return { ...traffic(name, about, spec, undefined, program), systems: ['doozer'] };
}

function traffic(name, about, spec, metrics = [rate(), p50(), p99(), cost], program = null) {
  return {
    ...{ name, about, metrics, systems: everyone },
    open: async (stage) => {
      const cluster = await startCluster(stage);
      const tool = toolOf(stage, program ?? stage.contender.system);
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
export function toolOf({ tools, contender }, program) {
  const tool = tools[program];
  return program === 'native' || program === 'watch'
    ? { ...tool, env: { BENCH_DIST: contender.stand.dist } }
    : tool;
}
