// Explanations of the files under /ctl, /etcd and /service, shown next to them. See
// docs/guides/data-model.md.

const explanations: readonly (readonly [RegExp, string, string])[] = [
  [
    /^\/ctl$/,
    'cluster metadata',
    'Metadata that the cluster stores about itself. Operators control the cluster by writing here.',
  ],
  [
    /^\/ctl\/name$/,
    "the cluster's name",
    'The name that the cluster was bootstrapped with. Nodes with a different name are rejected.',
  ],
  [
    /^\/ctl\/err$/,
    'the reason for the last rejected write',
    'A write whose guard fails consumes a revision and stores the reason here.',
  ],
  [
    /^\/ctl\/cal$/,
    'voter slots',
    'One file per desired voter. Create a file to promote a spare, or delete one to demote a voter.',
  ],
  [
    /^\/ctl\/cal\/[^/]+$/,
    'a voter slot',
    'The id of the voter in this slot. If the slot is empty, the next spare fills it automatically.',
  ],
  [
    /^\/ctl\/node$/,
    'one directory per member',
    'The details that each member publishes. The directory is deleted when its member is removed.',
  ],
  [/^\/ctl\/node\/[^/]+$/, 'a member', 'The details that this member publishes.'],
  [
    /^\/ctl\/node\/[^/]+\/addr$/,
    'its address',
    'The address at which clients and other nodes reach this member.',
  ],
  [
    /^\/ctl\/node\/[^/]+\/hostname$/,
    'its host name',
    'The host name of the machine that this member runs on.',
  ],
  [
    /^\/ctl\/node\/[^/]+\/quota$/,
    'its memory quota',
    'The memory quota of this member, in bytes. The smallest quota of all members applies to the cluster.',
  ],
  [
    /^\/ctl\/node\/[^/]+\/disk-quota$/,
    'its disk quota',
    'The disk quota of this member, in bytes. The smallest quota of all members applies to the cluster.',
  ],
  [
    /^\/ctl\/node\/[^/]+\/version$/,
    'its doozerd version',
    'The version of doozerd that this member runs.',
  ],
  [
    /^\/ctl\/node\/[^/]+\/writable$/,
    'whether it is a voter',
    'Written when the node becomes a voter, and cleared when it becomes a spare again.',
  ],
  [
    /^\/ctl\/node\/[^/]+\/applied$/,
    'its revision, every second',
    'The revision that this member had applied when it wrote this file, which it does once per second. The difference from the revision of the file is its lag.',
  ],
  [/^\/ctl\/node\/[^/]+\/state$/, 'its state', 'The state that this member reports.'],
  [
    /^\/ctl\/ns$/,
    'the name service',
    'The clusters announced here, with the addresses of their nodes. Clients use this to find a cluster by name.',
  ],
  [
    /^\/ctl\/ns\/[^/]+$/,
    'an announced cluster',
    'The nodes of this cluster, for clients that look it up by name.',
  ],
  [
    /^\/ctl\/ns\/[^/]+\/[^/]+$/,
    'a node address',
    'The address of one node of the announced cluster.',
  ],
  [
    /^\/ctl\/boot(\/|$)/,
    'bootstrap claims',
    'Records which node was chosen to bootstrap a cluster that uses this one as its boot cluster.',
  ],
  [
    /^\/ctl\/kept(\/|$)/,
    'nodes that store a cluster',
    'The nodes, running or not, whose data directories contain a cluster that is announced here.',
  ],
  [
    /^\/etcd$/,
    'keys of the etcd API',
    'With doozerd -etcd, each etcd key is a file here. The tree shows their names decoded.',
  ],
  [
    /^\/service$/,
    'one directory per service',
    'The registered services. Clients discover them through DNS, the gateway or the library.',
  ],
  [/^\/service\/[^/]+$/, 'a service', 'One file per instance, with its address and health.'],
  [
    /^\/service\/[^/]+\/[^/]+\.weight$/,
    'an instance weight',
    'The share of traffic that an operator assigned to this instance. The default is 100, and 0 takes it out of rotation.',
  ],
  [
    /^\/service\/[^/]+\/[^/]+$/,
    'an instance',
    'One instance of this service. The file is deleted when the instance stops or its lease expires.',
  ],
];

/** Returns a short and a long explanation of a path, or `null` if it has no special meaning. */
export function explainPath(path: string) {
  for (const [pattern, brief, sentence] of explanations) {
    if (pattern.test(path)) return { brief, sentence };
  }
  return null;
}
