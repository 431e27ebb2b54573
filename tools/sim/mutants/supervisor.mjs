// Bugs in the decisions of `doozer run`.
const state = (name) => `src/agent/run-state/${name}.ts`;

const bugs = [
  {
    id: 'image-resumes-lock',
    bug: 'a machine that boots from an image of the active one resumes its lock',
    file: state('lease'),
    edits: [['storedBoot === boot', 'true']],
  },
  {
    id: 'lease-needs-supervisor',
    bug: 'only the supervisor stops a program whose lease runs out',
    file: 'sim/supervised/host.ts',
    edits: [['this.#killAtMs = killAtMs;', 'this.#killAtMs = null;']],
  },
  {
    id: 'final-save-once',
    bug: 'a stop makes only one attempt to save',
    file: state('advance'),
    edits: [["goal === 'end' && request?.isForced !== true", 'false']],
  },
  {
    id: 'handover-drops-data',
    bug: 'an unhealthy program is handed over although its final save has failed',
    file: state('transitions'),
    edits: [["goal === 'handOver' && isOnlyCopy", 'false']],
  },
  {
    id: 'image-matches-record',
    bug: "an older image counts as the latest data, because it has the id of the cluster's last start",
    file: state('plan-start'),
    edits: [['return copy.save === null ||', 'return true ||']],
  },
  {
    id: 'image-matches-store',
    bug: 'an older image counts as the latest data, because it has the holder number of the store',
    file: state('holder-saves'),
    edits: [['stored.count > attempted.count', 'false']],
  },
  {
    id: 'new-cluster-loads',
    bug: 'a machine loads over its own data in a cluster that has lost the record',
    file: state('last-run'),
    edits: [["note === null && damage === undefined ? 'missing' : 'void'", "'void'"]],
  },
  {
    id: 'new-cluster-starts-at-once',
    bug: 'a standby starts in a new cluster while the lease of the old one lasts',
    file: state('advance'),
    test: 'test/agent/run-state/step.test.ts',
    edits: [['if (run.newCluster !== null)', 'if (false)']],
  },
  {
    id: 'successor-owes-nothing',
    bug: 'a successor ends a stop without the final save of its predecessor',
    file: state('recover'),
    edits: [['isAdopted || found.stored?.owesSave === true', 'isAdopted']],
  },
  {
    id: 'no-variables-keeps-lock',
    bug: 'a successor without usable variables keeps the lock',
    file: state('advance'),
    edits: [['waitedMs < limits.runVariablesWaitMs', 'true']],
  },
  {
    id: 'failed-load-keeps-lock',
    bug: 'a machine that cannot load, as on a full disk, keeps the lock',
    file: state('advance'),
    edits: [['phase.failureCount >= 2', 'false']],
  },
  {
    id: 'standby-never-gives-way',
    bug: 'a standby loads an earlier save although the last machine is waiting with its data',
    file: state('plan-start'),
    edits: [['if (fresh.length === 0)', 'if (true)']],
  },
  {
    id: 'standby-ignores-unsaved',
    bug: 'a standby starts although the last machine has reported unsaved changes',
    file: state('plan-start'),
    edits: [["if (last.end === 'unsaved' &&", 'if (false &&']],
  },
  {
    id: 'options-ignored',
    bug: 'a standby without --keep runs the program without its data',
    file: state('options'),
    edits: [['!isSameKind || recorded.length !== given.length', 'false']],
  },
  {
    id: 'new-option-loads',
    bug: 'a change to --load replaces the latest data with an earlier save',
    file: state('plan-start'),
    edits: [['isCarriedOver || ', '']],
  },
  {
    id: 'unsaved-wait-ignored',
    bug: 'a standby with --unsaved-wait does not wait at all',
    file: state('step'),
    edits: [['nowMs - wait.sinceMs >= config.unsavedWaitMs', 'true']],
  },
  {
    id: 'partial-load-is-saved',
    bug: 'a stop during --load saves what was loaded so far',
    file: state('step'),
    edits: [
      [
        "plan.kind === 'start' && !isCurrent && config.data === 'unfenced') {",
        "plan.kind === 'start' && !isCurrent) { updateSaves(run, { isOwed: true, token: tenure.token }); } if (false) {",
      ],
    ],
  },
  {
    id: 'loss-is-silent',
    bug: 'a start from a save that was not final does not say so',
    file: 'src/agent/run-loop/data-sync.ts',
    edits: [['isFinal !== false && !ranOn', 'true']],
  },
  {
    id: 'status-ignores-saves',
    bug: 'a standby reports no problem while every save fails',
    file: state('status'),
    edits: [['saves.failureCount > 0', 'false']],
  },
  {
    id: 'status-of-dead-standby',
    bug: 'a standby without a supervisor reports no problem',
    file: state('status'),
    edits: [
      ["state === 'standby' ? 'this standby has no supervisor'", "state === 'standby' ? null"],
    ],
  },
  {
    id: 'status-without-program',
    bug: 'a standby reports no problem while no machine runs the program',
    file: state('status'),
    edits: [['holder !== undefined && problem', 'false']],
  },
  {
    id: 'registry-keeps-passing',
    bug: 'a successor leaves a dead program registered as passing',
    file: state('recover'),
    edits: [['if (lease !== null)', 'if (false)']],
    also: [{ file: state('transitions'), edits: [['run.lease !== null :', 'false :']] }],
  },
];

export const supervisor = bugs.map((bug) => ({ ...bug, wanted: { supervised: true } }));
