import { existsSync } from 'node:fs';
import { expect, test } from 'vitest';
import { createProgram } from '../../../src/cli/doozer/program.ts';
import { createDoozerdProgram } from '../../../src/cli/doozerd/program.ts';
import { listCommands } from '../../../src/cli/kit/arguments/command-line.ts';
import { toTableName } from '../../../src/cli/kit/insistence.ts';
import { doubts } from '../../../src/operations/doubts.ts';
import { configCases } from './config-cases.ts';
import { fileCases } from './file-cases.ts';
import { testDoubts } from './harness.ts';
import { operatorCases } from './operator-cases.ts';

const cases = [...fileCases, ...configCases, ...operatorCases];
testDoubts(cases);

/** These doubts do not depend on the history, and need more than one node. Their tests are elsewhere. */
const testedElsewhere = {
  'no-majority': 'test/cli/doubts/members.test.ts',
  unresponsive: 'test/cli/doubts/members.test.ts',
  'old-controller': 'test/cli/undo/kubernetes.test.ts',
  'drop-keys': 'test/server/daemon/lost-values.test.ts',
  'unsearched-copies': 'test/server/daemon/lost-values.test.ts',
  'secret-in-use': 'test/cli/access.test.ts',
  'trust-objects': 'test/released/mixed-store.test.ts',
  'unreachable-store': 'test/cli/init/init.test.ts',
  'forget-unsaved': 'test/cli/run/run-manage.test.ts',
  'stop-unsaved': 'test/agent/supervisor/faults.nightly.test.ts',
  'no-checksum': 'test/server/api/etcd/migration.test.ts',
  'withheld-users': 'test/server/api/etcd/migration.test.ts',
  'switch-over': 'test/cli/etcd-mirror/follow.test.ts',
  'open-mirror': 'test/cli/etcd-mirror/follow.test.ts',
  'etcd-running': 'test/cli/etcd-mirror/follow.test.ts',
  'new-epoch': 'test/server/daemon/new-epoch.test.ts',
  'other-writes': 'test/server/daemon/backup/images.test.ts',
  'original-running': 'test/server/daemon/backup/images.test.ts',
  'old-replicas': 'test/released/upgrade.test.ts',
};

test('every doubt has a test', () => {
  const tested = [...cases.map(({ doubt }) => doubt), ...Object.keys(testedElsewhere)];
  expect(Object.keys(doubts).filter((name) => !tested.includes(name))).toEqual([]);
  expect(Object.values(testedElsewhere).filter((file) => !existsSync(file))).toEqual([]);
});

test('the table names only commands that exist', () => {
  const existing = [createProgram(), createDoozerdProgram()].flatMap(listCommands).map(toTableName);
  const named = Object.values(doubts).flatMap(({ forced = [], commands = [] }) => [
    ...forced,
    ...commands,
  ]);
  expect(named.filter((name) => !existing.includes(name))).toEqual([]);
});
