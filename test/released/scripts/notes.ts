// Connects the upgrade notes with the table, so that no change to programs is merely listed.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { top } from '../support.ts';

/** Returns the first cell of each row in the tables of the upgrade notes. */
export const readNotes = (): string[] =>
  readFileSync(join(top, 'docs/reference/upgrade-notes.md'), 'utf8')
    .split('\n')
    .filter((line) => line.startsWith('| ') && !line.startsWith('| Change |'))
    .map((line) => line.slice(2).split(' | ')[0]);

/** A part of each note that concerns an operator's work or a node's resources, but no program. */
export const operatorNotes: readonly string[] = [
  'From its 33rd start on one data directory',
  'Backup states can [stay longer',
  'Each upload to the backup needs a second PUT',
  "moves when its machine's address changes",
  'whose install script pnpm must allow or deny',
  'too new for them',
  'the memory limit of a parent cgroup',
  'A node deletes [redundant copies]',
  'A member of 0.4.0 cannot join such a cluster',
  'A restart replays the log from disk',
  'The shipped `doozerd.env`',
  'existing large values move to `values/`',
  'Watches count at their measured size',
  'the last writes through a memory map',
  'The web view shows the [history]',
  "Files in the package's `docs` directory have moved",
];

/** The notes that a row cannot reproduce, with what it would need and the test that has it. */
export const notesTestedElsewhere: readonly (readonly [
  note: string,
  needs: string,
  test: string,
])[] = [
  ['[ends after ten minutes]', 'a simulated clock', 'agent/gateway/registrations'],
  ['no longer retains instances', 'a replaced cluster', 'agent/gateway/registrations'],
  ['A stopping gateway', 'a load balancer', 'agent/gateway/deployments'],
  ['that gateways have in flight', 'a release that drains', 'agent/gateway/deployments'],
  ['has run without saves waits', 'several supervisors', 'agent/supervisor/keep/changed-options'],
  ['instead of adding a second key', 'a release that finds it', 'cli/config/checks'],
  ["[retains a service's last instances]", 'a simulated clock', 'agent/gateway/registrations'],
  ['[whose address another service has registered]', 'two machines', 'agent/gateway/faults'],
  ['[keeps its routes]', 'a replaced cluster', 'agent/gateway/registrations'],
  ['refuses to stand by with other', 'several supervisors', 'agent/supervisor/keep/options'],
  ['a store that it has left', 'two stores', 'agent/supervisor/keep/options'],
  ['starts only after the longest', 'a restored cluster', 'agent/supervisor/faults'],
  ['program waits for a choice', 'several supervisors', 'agent/supervisor/faults'],
  ['no longer reads `off`', 'a schema library', 'client/config/parse-directory'],
  ['[hides likely secrets]', 'a release that hides them', 'cli/config/checks'],
  ['[waits for an upload]', 'a slow store', 'server/node/key-guard'],
  ['A new epoch no longer supersedes', 'a disk image', 'server/backup/grants'],
  ['An empty node whose only seed', 'a shared name', 'server/lifecycle/bootstrap/shared-name'],
  ['Replicas [record themselves]', 'a replica', 'cli/operators/security-status'],
  ['rejects what it used to misread', 'several schema libraries', 'client/config/directory-rules'],
  ['also runs on [offered values]', 'a node that relays offers', 'cli/config/programs'],
  ['shows the candidates instead of choosing', 'the web view', 'cli/undo/purpose'],
  ['reads a `.toml` file as TOML', 'a release that reads TOML', 'cli/files/import-warnings'],
  ['An etcd call that may have written', 'a write that stalls', 'server/api/etcd/at-most-once'],
  ['[starts one revision later]', 'a snapshot of etcd', 'cli/doozer-etcd/restored-watches'],
  ['for a mirror that stays behind etcd', 'a running etcd', 'cli/etcd-mirror/behind'],
  ['has the effect `unknown` instead of `none`', 'an outage', 'outage/library'],
  ['no longer throws if the release fails', 'an outage', 'outage/library'],
  ["publishes this machine's address", 'known interfaces', 'client/instance-address'],
  ['`service.changes()` fails', 'a replaced cluster', 'outage/library'],
  ['`count` applies `ttlMs`', 'a release that applies it', 'client/leases/expiring-count'],
  ['`follow` yields once for a transaction', 'failovers', 'outage/atomic-changes'],
  ['A local read that a starting or empty node', 'an outage', 'outage/library'],
  ['A stop that leaves [damaged files]', 'a full disk', 'server/data-directory/full-disk-exit'],
  ["neither a member's nor an operator's", 'a CA and several members', 'cli/doozer-etcd/peer-port'],
  ['serves anonymous clients only', 'another machine', 'server/api/listeners/local-clients'],
  ['refuses replicas and unlisted nodes', 'another machine', 'server/api/listeners/local-clients'],
  ['A gRPC client whose required certificate', 'a gRPC client', 'cli/doozer-etcd/node'],
  ['An empty `doozer-etcd` node exits', 'a timeout', 'cli/doozer-etcd/recovery'],
  ['to restore Kubernetes owners', 'a controller manager', 'cli/undo/kubernetes'],
  ['An automatic restore [waits a minute]', 'a minute', 'server/lifecycle/restore/auto-restore'],
  ['large values count towards a new [disk quota]', 'a full disk quota', 'server/daemon/quota'],
  ['unencrypted objects are rejected', 'a store of two releases', 'released/mixed-store'],
  ['The [S3 client]', 'an S3 server and a proxy', 'io/object-store/s3-settings'],
  ['On a terminal, a program under `doozer lock`', 'a terminal', 'cli/process/hold-terminal'],
  [
    'exits with 1 while the saves of a [kept directory]',
    'a slow save',
    'agent/supervisor/keep/inconsistent',
  ],
  ['no longer [reports success]', 'a failing store and a standby', 'agent/supervisor/faults'],
  [
    'A stop retries a failing final save',
    'a failing store and a standby',
    'agent/supervisor/faults',
  ],
  ['restored from an older copy, including', 'a disk image', 'agent/supervisor/keep/older-copies'],
  ['A gateway serves [implicit names]', 'a public address', 'agent/gateway/proxy/implicit'],
  ['A value annotated as `Lease`', 'a compiler', 'released/programs'],
  ['are optional in a result that a program builds', 'a compiler', 'released/programs'],
];
