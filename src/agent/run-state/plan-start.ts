// Decides which data a program starts with.
import { limits, truncateForMessage } from '../../base/index.ts';
import { findChoice, type OperatorAnswers, type Question } from './choices.ts';
import {
  type ClusterRecord,
  describeAge,
  findLastRun,
  isConfirmed,
  type LastRun,
} from './last-run.ts';

/** The facts that a machine has stored beside one copy of the data. */
export type LocalCopy = {
  /** The ids of the latest starts with this copy. */
  readonly starts: readonly string[];
  /** The cluster's note of a start by a release up to 0.6.0. */
  readonly note: string | null;
  /** The copy contains everything in the save with this name, and in all earlier ones. */
  readonly save: { readonly store: string; readonly name: string } | null;
};

/** How the options differ from those with which the program last ran on this machine. */
export type OptionsChange = {
  /** For each copy, whether the program ran without its option. */
  readonly isNew: readonly boolean[];
  /** True if the previous options have the data of the latest start. */
  readonly hasLatest: boolean;
  /** This machine's last start without any, as in `ClusterRecord.unkept`. */
  readonly unkept?: string | undefined;
};

export type StartFacts = {
  /** `null` if the run has no lock. `waiters` identifies the processes that wait for it. */
  readonly cluster: (ClusterRecord & { readonly waiters: readonly string[] }) | null;
  /** How long this process has been connected to the cluster in its current epoch. */
  readonly connectedMs: number;
  /** The latest start that this machine has seen. */
  readonly known: LastRun | null;
  /** One entry for each kept directory or for the commands; `null` if there is no usable copy. */
  readonly copies: readonly (LocalCopy | null)[];
  readonly change?: OptionsChange | null;
  readonly answers: OperatorAnswers;
  /** The time in Unix milliseconds, for messages. */
  readonly wallMs: number;
};

export type DataPlan =
  | {
      readonly kind: 'start';
      readonly last: LastRun | null;
      /** For each copy, whether the record shows it to be the latest. The others need their store. */
      readonly isCurrent: readonly boolean[];
      /** True if another machine ran the program last, so an empty store cannot be right. */
      readonly ranElsewhere: boolean;
      /** Set if this machine ran the program last, or may have, with other options. */
      readonly isNew?: OptionsChange['isNew'];
    }
  /** Other machines may know a later start than the cluster does. */
  | { readonly kind: 'wait'; readonly problem: string }
  | { readonly kind: 'ask'; readonly problem: string; readonly question: Question };

/** The waiters that this machine has let go first since one start, in one cluster. */
export type Offer = { readonly id: string; readonly waiters: readonly string[] };

export type StartContext = {
  readonly name: string;
  readonly isFenced: boolean;
  readonly wasInterrupted: boolean;
  readonly owesSave: boolean;
  readonly isUnsavedWaitOver: boolean;
  readonly offer: Offer | null;
};

/** More than any run has standbys. */
const offeredMax = 1000;

/** Returns a plan, or the waiters to which the lock must be offered first. */
export function planStart(
  facts: StartFacts,
  context: StartContext,
): DataPlan | { readonly kind: 'giveWay'; readonly offer: Offer } {
  const { change, cluster, copies, known } = facts;
  const none = copies.map(() => false);
  if (cluster === null) return { kind: 'start', last: null, isCurrent: none, ranElsewhere: false };
  const last = findLastRun(cluster, known);
  // A start without the options of the record was a mistake, and had none of its data.
  const unkept = last === null || last.stores?.length === 0 ? (cluster.unkept ?? null) : null;
  const isUnkeptHere = unkept === change?.unkept;
  const asking = unkept === null || isUnkeptHere ? null : askAboutUnkept(facts, context, unkept);
  if (last === null) return asking ?? planWithoutRecord(facts, cluster, context);
  // Commands continue with the data of any option, whereas a new directory needs its store.
  const isCarriedOver = change?.hasLatest === true && !context.isFenced;
  const isCurrent = copies.map((copy) => isCarriedOver || isLatestCopy(copy, last));
  const isOwn =
    isCurrent.includes(true) || change?.hasLatest === true || (isUnkeptHere && context.isFenced);
  // Any other machine waits below, because that record is unsaved.
  if (isOwn && asking !== null) return asking;
  // A directory that was only renamed has its records with it.
  const isNew = change?.isNew.map((one, i) => one && !(context.isFenced && isCurrent[i])) ?? [];
  const changed = isOwn && isNew.includes(true) && { isNew };
  const start = { kind: 'start', last, isCurrent, ranElsewhere: !isOwn, ...changed } as const;
  if (last.lineage !== cluster.lineage) {
    if (isOwn && last.end === 'final' && !changed) return { ...start, isCurrent: none };
    if (facts.connectedMs < limits.runRecordSettleMs) {
      const problem = `the cluster was replaced or has lost its record of ${context.name}, so the machines are comparing theirs`;
      return { kind: 'wait', problem };
    }
    // This machine may have been down while another one ran the program.
    if (isOwn && !isConfirmed(cluster, last) && !context.wasInterrupted) {
      if (context.isFenced) return { ...start, isCurrent: none };
      return askWhichIsLater(facts, context, last.id, start);
    }
  }
  if (isOwn || last.end === 'final') return start;
  if (last.end === 'unsaved' && !context.isUnsavedWaitOver)
    return askAboutUnsaved(facts, context, last, start);
  // One of the waiting machines may be the last one, back from a reboot or a partition.
  const id = `${cluster.lineage} ${last.id}`;
  const offered = context.offer?.id === id ? context.offer.waiters : [];
  const fresh = cluster.waiters.filter((waiter) => !offered.includes(waiter));
  if (fresh.length === 0) return start;
  return {
    kind: 'giveWay',
    offer: { id, waiters: [...offered, ...fresh].slice(-offeredMax) },
  };
}

/** A disk image has the id of the start, but lacks the saves since it was taken. */
export function isLatestCopy(copy: LocalCopy | null, last: LastRun): boolean {
  if (copy === null || !copy.starts.includes(last.id)) return false;
  return copy.save === null || copy.save.name >= (last.saves[copy.save.store] ?? '');
}

/** Plans the first start, or one after a release up to 0.6.0. */
function planWithoutRecord(
  facts: StartFacts,
  { damage, lineage, note }: ClusterRecord,
  context: StartContext,
): DataPlan {
  const isCurrent = facts.copies.map((copy) => note !== null && copy?.note === note);
  const ranElsewhere = note !== null && !isCurrent.includes(true);
  const start = { kind: 'start', last: null, isCurrent, ranElsewhere } as const;
  if (facts.change && note === null) {
    const changed = { ...start, isNew: facts.change.isNew };
    const problem = `${context.name} has run here with other options, so --load may replace later data`;
    return context.isFenced
      ? changed
      : askWhichIsLater(facts, context, 'options', changed, problem);
  }
  const ownNote = facts.copies[0]?.note ?? null;
  const isNoteLost = note === null && ownNote !== null && !ownNote.startsWith(`${lineage} `);
  const isAtRisk = isNoteLost || (context.owesSave && (note === null || damage !== undefined));
  if (!isAtRisk || context.isFenced) return start;
  return askWhichIsLater(facts, context, facts.copies[0]?.starts.at(-1) ?? ownNote ?? '', start);
}

/** Describes the wait for the machine of `last`, and the effect of the choice `newest`. */
export const describeUnsaved = (name: string, last: LastRun, wallMs: number) => ({
  problem: `${last.host} has changes that it could not save; start ${name} there, or make a choice`,
  effect: `load the latest save, which is ${describeAge(last.savedAtMs, wallMs)}, and lose the later changes`,
});

function askAboutUnsaved(
  { answers, copies, wallMs }: StartFacts,
  { isFenced, name }: StartContext,
  last: LastRun,
  start: DataPlan & { readonly kind: 'start' },
): DataPlan {
  const { effect, problem } = describeUnsaved(name, last, wallMs);
  // The data of commands may be here although its record, in the state directory, is not.
  const options = [{ choice: 'newest', effect } as const, ...(isFenced ? [] : [useLocal])];
  const question = { id: `unsaved ${last.id}`, options };
  const choice = findChoice(question, answers);
  if (choice !== null) return { ...start, isCurrent: copies.map(() => choice === 'local') };
  return { kind: 'ask', problem, question };
}

/** Returns `null` once the operator has agreed. */
function askAboutUnkept(
  { answers }: StartFacts,
  { name }: StartContext,
  unkept: string,
): DataPlan | null {
  const host = truncateForMessage(unkept.split(' ', 1)[0] ?? '');
  const option = { choice: 'newest', effect: `start here, without any data on ${host}` } as const;
  const question = { id: `unkept ${unkept}`, options: [option] };
  const problem = `${name} ran last on ${host}, without --keep or --save; start it there with the new options, or make a choice`;
  return findChoice(question, answers) === null ? { kind: 'ask', problem, question } : null;
}

const useLocal = { choice: 'local', effect: 'continue with the data on this machine' } as const;

function askWhichIsLater(
  { answers, copies }: StartFacts,
  { name }: StartContext,
  id: string,
  start: DataPlan & { readonly kind: 'start' },
  problem = `the cluster has lost its record of ${name}, and no machine knows whether it ran elsewhere after it ran here`,
): DataPlan {
  const question = {
    id: `replaced ${id}`,
    options: [useLocal, { choice: 'store', effect: 'replace it by running --load' }],
  } as const;
  const choice = findChoice(question, answers);
  if (choice !== null) return { ...start, isCurrent: copies.map(() => choice === 'local') };
  return { kind: 'ask', problem, question };
}
