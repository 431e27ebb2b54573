// Parses the arguments of `npm run bench`.
import { parseArgs } from 'node:util';

export const usage = `npm run bench -- [options]

Three nodes on loopback, data on disk, fsync on; each case in rounds; one table of medians.

  --cases A,B         only these; --list names them all
  --rounds N          rounds of each case (default 5)
  --secs S            measured seconds of a round (default 5)
  --peers             etcd and ZooKeeper too; Debian's packages are installed where they are missing
  --paired DIST DIST  two builds of ours against each other, in turns: B to A
  --together          loads all at the same time, not in turns: on a busy machine "node us" compares best so
  --dist FOLDER       a build other than this checkout's: a checkout that is built, or its dist
  --failovers N       kills and stops of the leader (default 30; of a peer's a third)
  --files-part P      scales the files, services and watches of the large cases, for a quick run (default 1)
  --every BYTES       put-snapshot: a snapshot after so many bytes of log (default 40000000; 0: the node's own measure)
  --load go|node      what drives doozer's frames (default go, if it is there)
  --node-args="..."   words for node before doozerd, such as --cpu-prof
  --node-args-b="..." the same for the second build of a pair only: two settings of one build can be compared
  --env-b="A=1 B=2"   the environment of its nodes
  --json FILE         everything that was measured, too
  --micro             the same as --cases micro
  --list              the names of all cases`;

const spec = {
  cases: { type: 'string' },
  rounds: { type: 'string', default: '5' },
  secs: { type: 'string', default: '5' },
  peers: { type: 'boolean', default: false },
  paired: { type: 'string' },
  together: { type: 'boolean', default: false },
  dist: { type: 'string' },
  failovers: { type: 'string', default: '30' },
  'files-part': { type: 'string', default: '1' },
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
  every: [0, 1e9],
};

/**
 * @param names The names of all cases.
 * @throws Error with a message that names the invalid argument and its allowed values.
 */
export function parseOptions(words, names) {
  const { values, positionals } = parse(words);
  const numbers = Object.keys(bounds).map((name) => [name, numberOf(name, values[name])]);
  const { rounds, secs, failovers, every, 'files-part': filesPart } = Object.fromEntries(numbers);
  if (values.load !== undefined && !['go', 'node'].includes(values.load)) {
    throw new Error(`Cannot take --load "${values.load}": it is go or node`);
  }
  return {
    ...{ rounds, secs, failovers, every, filesPart },
    cases: casesOf(values.micro ? 'micro' : values.cases, names),
    builds: buildsOf(values, positionals),
    peers: values.peers,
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

function numberOf(name, text) {
  const n = Number(text);
  const [least, most] = bounds[name];
  if (text.trim() === '' || !(n >= least && n <= most)) {
    throw new Error(`Cannot take --${name} "${text}": it is a number from ${least} to ${most}`);
  }
  return n;
}

function casesOf(text, names) {
  if (text === undefined) return names;
  const wanted = text.split(',').map((name) => name.trim());
  const unknown = wanted.find((name) => !names.includes(name));
  if (unknown !== undefined) {
    throw new Error(`Cannot run the case "${unknown}": there are ${names.join(', ')}`);
  }
  return wanted;
}

/**
 * Returns one build, or two named A and B. A null `folder` means this checkout. `nodeArgs` are
 * Node.js options for doozerd, and `env` is added to its environment.
 */
function buildsOf(values, positionals) {
  const { paired, dist } = values;
  const [second, extra] = positionals;
  const nodeArgs = wordsOf(values['node-args']);
  const argsOfSecond = wordsOf(values['node-args-b']);
  const envOfSecond = envOf(wordsOf(values['env-b']));
  if (paired === undefined) {
    if (second !== undefined) throw new Error(`Cannot make out "${second}"\n\n${usage}`);
    if (argsOfSecond.length > 0 || values['env-b'] !== '') {
      throw new Error(
        'Cannot take --node-args-b or --env-b: there is no second build without --paired',
      );
    }
    return [{ name: 'doozer', folder: dist ?? null, nodeArgs, env: {} }];
  }
  if (second === undefined || extra !== undefined) {
    throw new Error('Cannot pair: --paired takes two builds, A and B');
  }
  if (dist !== undefined) throw new Error('Cannot take --dist with --paired: the pair names both');
  return [
    { name: 'A', folder: paired, nodeArgs, env: {} },
    { name: 'B', folder: second, nodeArgs: [...nodeArgs, ...argsOfSecond], env: envOfSecond },
  ];
}

const wordsOf = (text) => text.split(' ').filter((word) => word !== '');

function envOf(words) {
  const bad = words.find((word) => !/^\w+=/.test(word));
  if (bad !== undefined) throw new Error(`Cannot take --env-b "${bad}": it is NAME=VALUE`);
  return Object.fromEntries(
    words.map((word) => [word.slice(0, word.indexOf('=')), word.slice(word.indexOf('=') + 1)]),
  );
}
