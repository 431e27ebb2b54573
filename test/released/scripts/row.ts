import { releases } from '../../../firedrills/support/released.ts';
import type * as library from '../../../src/client/connect/index.ts';
import { newestVersion } from '../../../src/core/tree/index.ts';

export type Aspect = 'status' | 'output' | 'tree';

/** Why this build may behave differently from a release. */
export type Difference =
  /** The release gave the wrong result that `corrects` describes, in exactly these aspects. */
  | { readonly in: readonly Aspect[]; readonly corrects: string }
  /** The release refused or failed, with a status other than 0, where this build works. */
  | { readonly failed: string }
  /** The release after it broke the row as `conflicts` describes, and that release's programs rely on the change. */
  | { readonly in: readonly Aspect[]; readonly conflicts: string };

export type Row = {
  readonly name: string;
  /** The first release that has everything that the row uses. */
  readonly since: string;
  /** A part of the first cell of each upgrade note that the row covers. */
  readonly notes?: readonly string[];
  /** Also runs in a plain `npm test`. */
  readonly isMain?: true;
  /** Runs only nightly, because it starts servers of its own, waits for seconds, or covers a rare case. */
  readonly isSlow?: true;
  /** The files in the cluster at the start. */
  readonly given?: Readonly<Record<string, string>>;
  /** A script for `bash -e -o pipefail`. README.md lists its variables and functions. */
  readonly sh?: string;
  /** A program, whose result is printed as JSON. It runs in its own process, so it cannot use this file's variables. */
  readonly program?: (client: library.Client, doozer: typeof library) => Promise<unknown>;
  /** Matches the text that differs from run to run, in the output and the tree. It needs the flag `g`. */
  readonly varies?: RegExp;
  /** Compares only the keys and types of JSON output, for reports that consist of measurements. */
  readonly comparesOnlyTypes?: true;
  /** This build must print a match to standard error, which is otherwise not compared. */
  readonly warns?: RegExp;
  /** The allowed differences, by release. */
  readonly differs?: Readonly<Record<string, Difference>>;
  /** The client of this build refuses the row if the node is of one of these releases. */
  readonly refusesNodes?: { readonly versions: readonly string[]; readonly because: string };
  /** The clients of these releases must refuse the row with a node of this build, so that pair does not run. */
  readonly omitsClients?: Row['refusesNodes'];
};

export const rowFields: readonly (keyof Row)[] = [
  'name',
  'since',
  'notes',
  'isMain',
  'isSlow',
  'given',
  'sh',
  'program',
  'varies',
  'comparesOnlyTypes',
  'warns',
  'differs',
  'refusesNodes',
  'omitsClients',
];

/** Leaves the backslashes of a script alone. */
export const sh = String.raw;

export const fromEach = (versions: readonly string[], difference: Difference): Row['differs'] =>
  Object.fromEntries(versions.map((version) => [version, difference]));

export const unknownHistory = {
  versions: ['0.3.0', '0.4.0'],
  because: 'the node does not report whether its history could undo the deletion',
};

export const laterBackup = {
  versions: releases
    .filter(({ behaviourVersion }) => behaviourVersion < newestVersion)
    .map(({ version }) => version),
  because: 'they lack the behaviour version of the backup, as the backup-versions tests check',
};
