// Parses the arguments of `npm run bench`.
import { parseArgs } from 'node:util';

export const usage = `npm run bench -- [options]

Runs each case for several rounds on three loopback nodes, with data on disk and fsync on, and prints the medians.

  --cases A,B         run only these cases or groups of cases (see --list)
  --rounds N          rounds per case (default 5)
  --secs S            measured seconds per round (default 5)
  --peers             also run etcd and ZooKeeper; installs Debian's packages if they are missing
  --etcd PROGRAM      also run this etcd, such as "etcd" for the one on the PATH; installs what its client needs
  --redis PROGRAM     also run this Redis in the cases that compare it, such as "redis-server"
  --postgres PATH     also run this PostgreSQL server, for pg-boss in the case "queue"
  --paired DIST DIST  alternate between two builds, and report B relative to A
  --together          run the loads concurrently; best for comparing "node us" on a busy machine
  --dist FOLDER       measure another build: a built checkout or its dist directory
  --failovers N       number of leader kills and stops (default 30; a third as many for peers)
  --files-part P      scales the files, services and watches of the large cases, for a quick run (default 1)
  --pace-part P       scales the writes per second of kube-node and kube-cluster, for a slow machine (default 1)
  --every BYTES       put-snapshot: log bytes between snapshots (default 40000000; 0 uses the node's default)
  --load go|node      load generator for the legacy protocol (default go, if installed)
  --node-args="..."   Node.js options for doozerd, such as --cpu-prof
  --node-args-b="..." extra Node.js options for build B, to compare two settings of one build
  --env-b="A=1 B=2"   environment variables for the nodes of build B
  --json FILE         also write all measurements to FILE
  --micro             same as --cases micro
  --list              list all cases`;

const spec = {
  cases: { type: 'string' },
  rounds: { type: 'string', default: '5' },
  secs: { type: 'string', default: '5' },
  peers: { type: 'boolean', default: false },
  etcd: { type: 'string' },
  redis: { type: 'string' },
  postgres: { type: 'string' },
  paired: { type: 'string' },
  together: { type: 'boolean', default: false },
  dist: { type: 'string' },
  failovers: { type: 'string', default: '30' },
  'files-part': { type: 'string', default: '1' },
  'pace-part': { type: 'string', default: '1' },
  every: { type: 'string', default: '40000000' },
  load: { type: 'string' },
  'node-args': { type: 'string', default: '' },
  'node-args-b': { type: 'string', default: '' },
  'env-b': { type: 'string', default: '' },
  json: { type: 'string' },
  micro: { type: 'boolean', default: false },
  list: { type: 'boolean', default: false },
  help: { type: 'boolean', short: 'h', default: false },
};

const bounds = {
  rounds: [1, 1000],
  secs: [0.1, 600],
  failovers: [1, 1000],
  'files-part': [0.0001, 10],
  'pace-part': [0.01, 10],
  every: [0, 1e9],
};

/**
 * @param names The names of all cases.
 * @param groups Lists of cases by name.
 * @throws Error with a message that names the invalid argument and its allowed values.
 */
export function parseOptions(words, names, groups = {}) {
  const { values, positionals } = parse(words);
  const numbers = Object.keys(bounds).map((name) => [name, parseNumber(name, values[name])]);
  const {
    rounds,
    secs,
    failovers,
    every,
    'files-part': filesPart,
    'pace-part': pacePart,
  } = Object.fromEntries(numbers);
  if (values.load !== undefined && !['go', 'node'].includes(values.load)) {
    throw new Error(`Invalid --load "${values.load}": expected go or node`);
  }
  return {
    ...{ rounds, secs, failovers, every, filesPart, pacePart },
    cases: parseCases(values.micro ? 'micro' : values.cases, names, groups),
    builds: parseBuilds(values, positionals),
    peers: values.peers,
    etcd: values.etcd ?? (values.peers ? 'etcd' : null),
    redis: values.redis ?? null,
    postgres: values.postgres ?? null,
    together: values.together,
    load: values.load ?? null,
    json: values.json ?? null,
    list: values.list,
    help: values.help,
  };
}

function parse(words) {
  try {
    return parseArgs({ args: words, options: spec, allowPositionals: true });
  } catch (error) {
    throw new Error(`${error.message}\n\n${usage}`);
  }
}

function parseNumber(name, text) {
  const n = Number(text);
  const [min, max] = bounds[name];
  if (text.trim() === '' || !(n >= min && n <= max)) {
    throw new Error(`Invalid --${name} "${text}": expected a number from ${min} to ${max}`);
  }
  return n;
}

function parseCases(text, names, groups) {
  if (text === undefined) return names;
  const selected = text
    .split(',')
    .map((name) => name.trim())
    .flatMap((name) => (Object.hasOwn(groups, name) ? groups[name] : name));
  const unknown = selected.find((name) => !names.includes(name));
  if (unknown !== undefined) {
    throw new Error(`Unknown case "${unknown}": choose from ${names.join(', ')}`);
  }
  return selected;
}

/**
 * Returns one build, or two named A and B. A null `folder` means this checkout. `nodeArgs` are
 * Node.js options for doozerd, and `env` is added to its environment.
 */
function parseBuilds(values, positionals) {
  const { paired, dist } = values;
  const [second, extra] = positionals;
  const nodeArgs = splitArgs(values['node-args']);
  const argsOfSecond = splitArgs(values['node-args-b']);
  const envOfSecond = parseEnv(splitArgs(values['env-b']));
  if (paired === undefined) {
    if (second !== undefined) throw new Error(`Unexpected argument "${second}"\n\n${usage}`);
    if (argsOfSecond.length > 0 || values['env-b'] !== '') {
      throw new Error('--node-args-b and --env-b require --paired');
    }
    return [{ name: 'doozer', folder: dist ?? null, nodeArgs, env: {} }];
  }
  if (second === undefined || extra !== undefined) {
    throw new Error('--paired takes two builds, A and B');
  }
  if (dist !== undefined) throw new Error('--dist cannot be combined with --paired');
  return [
    { name: 'A', folder: paired, nodeArgs, env: {} },
    { name: 'B', folder: second, nodeArgs: [...nodeArgs, ...argsOfSecond], env: envOfSecond },
  ];
}

const splitArgs = (text) => text.split(' ').filter((word) => word !== '');

function parseEnv(words) {
  const bad = words.find((word) => !/^\w+=/.test(word));
  if (bad !== undefined) throw new Error(`Invalid --env-b "${bad}": expected NAME=VALUE`);
  return Object.fromEntries(
    words.map((word) => [word.slice(0, word.indexOf('=')), word.slice(word.indexOf('=') + 1)]),
  );
}
