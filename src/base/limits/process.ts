// Limits of a process, its configuration and the command line.
import { kib, mib } from './units.ts';

export const processLimits = {
  /**
   * The minimum interval between log lines about internal errors from one source. Errors within the
   * interval are only counted.
   */
  internalErrorLogMs: 10_000,
  /** The length of a logged stack trace. A longer one is truncated. */
  stackCharsMax: 4000,
  /**
   * The nesting depth of JSON in a request or a stored file. No format needs more than 3. Deeper
   * JSON is rejected.
   */
  jsonDepthMax: 32,
  /** Globs in `--audit`, each of which is tested on every write. More are rejected. */
  auditGlobsMax: 64,
  /** The configuration file of `doozerd`, or a file with a secret. A larger one is rejected. */
  configFileBytesMax: 64 * kib,
  /**
   * The shutdown deadline, after which the process exits regardless. Containers are killed after
   * ten seconds.
   */
  stopMs: 9000,
  /** The part of `stopMs` for `--hand-over-slot`. The node then stops as a voter. */
  slotHandOverMs: 3000,
  /** Active alarms per node. Further ones are only logged. */
  alarmsMax: 32,
  /** The default timeout for an embedded node to start and join its cluster. */
  nodeStartMs: 300_000,
  /**
   * Log lines of an embedded node that its host program has not consumed. Further ones are dropped,
   * with a notice.
   */
  logLinesWaitingMax: 10_000,
  /** Files in one `doozer rm -r`, `cp` or `mv`. With more, the command fails and changes nothing. */
  recursiveDeleteFilesMax: 2_000_000,
  /** The length of a time on the command line, which bounds the cost of parsing. A longer one is rejected. */
  timeCharactersMax: 200,
  /** Changed files in one `doozer undo`. With more, the command fails and changes nothing. */
  undoFilesMax: 2_000_000,
  /** The later writes to a file that an undo follows. With more, the file counts as changed again. */
  undoLaterWritesMax: 1000,
  /** The commands that `doozer undo --last` examines. If none has files left to undo, it fails. */
  undoLastCommandsMax: 100,
  /** The bodies that `doozer undo` keeps in memory. With more, they move to a temporary file. */
  undoMemoryBytes: 16 * mib,
  /**
   * The temporary data that a command keeps in memory if no directory takes it. Together with its files
   * in tmpfs, that is also at most the memory of the machine or container divided by the second limit.
   * With more, the command fails before it changes anything.
   */
  temporaryMemoryBytesMax: 1024 * mib,
  temporaryMemoryDivisor: 3,
  /**
   * How long `doozer undo` waits before it verifies restored Kubernetes objects. The garbage collector
   * acts within seconds. Later deletions are not reported.
   */
  undoVerifyMs: 15_000,
  /**
   * How long `doozer undo` waits for kube-controller-manager to renew its Lease, which by default lasts
   * 15 s. If the Lease lasts longer than this, the command warns and continues.
   */
  undoLeaseWaitMsMax: 60_000,
  /** Owners outside its plan that `doozer undo` searches for. Further ones are assumed to exist. */
  undoOwnerLookupsMax: 100,
  /**
   * The input of `doozer import`, which is parsed in memory, and the keys in it. The YAML parser
   * needs the most memory per byte. A larger input is rejected before anything is written.
   */
  importBytesMax: 64 * mib,
  importYamlBytesMax: 16 * mib,
  importKeysMax: 1_000_000,
  /** The nesting at which `doozer import` stops parsing and rejects its input. No path is that deep. */
  importDepthMax: 4096,
  /** The levels of a YAML export, which the recursive parser of `doozer import` must read. A deeper one is refused. */
  exportYamlDepthMax: 256,
  /** The characters of a TOML value, which the parser puts on the stack. A longer one is rejected. */
  importTomlValueLengthMax: 100_000,
  /** The share of the heap that an import may fill before it is rejected. Above it, V8 may abort. */
  importHeapPercentMax: 90,
  /** The memory in which `doozer export --lists` sorts a list. A larger one is printed as a map. */
  exportListBytesMax: 64 * mib,
  /** The invalid keys that the error of `doozer import` lists. Further ones are only counted. */
  importReportedKeysMax: 200,
  /** The value that `doozer watch` passes in its command's environment. A larger one is omitted. */
  watchVariableBytesMax: 64 * kib,
} as const;
