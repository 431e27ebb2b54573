// Explanations of the files under /ctl and /service, shown next to them. See
// docs/guides/data-model.md.

/** @type {readonly (readonly [RegExp, string, string])[]} */
const words = [
  [
    /^\/ctl$/,
    'the cluster about itself',
    'What the cluster keeps about itself. Operators steer it by writing here.',
  ],
  [
    /^\/ctl\/name$/,
    "the cluster's name",
    'The name the cluster was founded with; nodes with another one are turned away.',
  ],
  [
    /^\/ctl\/err$/,
    'why the last refused write was refused',
    'A write whose guard did not hold takes a revision and leaves its reason here.',
  ],
  [
    /^\/ctl\/cal$/,
    'slots: how many voters are wanted',
    'One file for each voter that is wanted. Make one, and a spare becomes a voter; delete one, and a voter steps down.',
  ],
  [
    /^\/ctl\/cal\/[^/]+$/,
    'a slot: who votes in it',
    'The id of the node that votes here; empty: the next spare takes it by itself.',
  ],
  [
    /^\/ctl\/node$/,
    'the members, each with a folder',
    'What each member says of itself. A folder goes when its member is removed.',
  ],
  [/^\/ctl\/node\/[^/]+$/, 'a member', 'What this member says of itself.'],
  [
    /^\/ctl\/node\/[^/]+\/addr$/,
    'where clients and peers reach it',
    'The address under which clients and other nodes reach this member.',
  ],
  [
    /^\/ctl\/node\/[^/]+\/hostname$/,
    'the machine it runs on',
    'The name of the machine that this member runs on, as it calls itself.',
  ],
  [
    /^\/ctl\/node\/[^/]+\/quota$/,
    'its memory quota',
    'The memory quota of this member, in bytes. The smallest quota of all members applies to the cluster.',
  ],
  [
    /^\/ctl\/node\/[^/]+\/version$/,
    'the program it runs',
    'The version of doozerd that this member runs.',
  ],
  [
    /^\/ctl\/node\/[^/]+\/writable$/,
    'it votes',
    'Written by a node when it becomes a voter, taken back when it is a spare again.',
  ],
  [
    /^\/ctl\/node\/[^/]+\/applied$/,
    'its revision, every second',
    'The revision this member had reached when it wrote this, once a second. Compare with the revision of the file to see its lag.',
  ],
  [/^\/ctl\/node\/[^/]+\/state$/, 'what it is doing', 'What this member says it is doing.'],
  [
    /^\/ctl\/ns$/,
    'the name service',
    'Clusters that are announced here, each with the addresses of its nodes: how clients find them by name.',
  ],
  [
    /^\/ctl\/ns\/[^/]+$/,
    'a cluster that can be found by name',
    'The nodes of this cluster, for clients that look for it by name.',
  ],
  [
    /^\/ctl\/ns\/[^/]+\/[^/]+$/,
    'an address of that cluster',
    'The address of one node of that cluster.',
  ],
  [
    /^\/ctl\/boot(\/|$)/,
    'who founds a cluster',
    'Used while a cluster is founded through this one: the node that was chosen to begin.',
  ],
  [
    /^\/ctl\/kept(\/|$)/,
    'whose folders hold a cluster',
    'Nodes whose data folders hold a cluster that is announced here, running or not.',
  ],
  [
    /^\/service$/,
    'services, each with a folder',
    'The services that are registered here. They are found by DNS, by the gateway and by clients.',
  ],
  [
    /^\/service\/[^/]+$/,
    'a service',
    'A file for each of its instances: where it answers, and how healthy it is.',
  ],
  [
    /^\/service\/[^/]+\/[^/]+\.weight$/,
    'how much an instance gets',
    'What people decided of this instance: 100 is usual, 0 takes it out.',
  ],
  [
    /^\/service\/[^/]+\/[^/]+$/,
    'an instance',
    'One instance of this service. Its file goes when it stops, or is not heard of any more.',
  ],
];

/**
 * Returns a short and a long explanation of a path, or `null` if it has no special meaning.
 * @param {string} path
 */
export function explained(path) {
  for (const [pattern, brief, sentence] of words) {
    if (pattern.test(path)) return { brief, sentence };
  }
  return null;
}
