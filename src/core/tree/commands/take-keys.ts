// The `takeKeys` command, which issues unique keys. The refusal texts are frozen (see `Refusal`).
import { type KeyForm, limits, truncateForMessage } from '../../../base/index.ts';
import { keySpaceFile, keysDirectory } from '../../paths/index.ts';
import type { Draft } from '../draft.ts';
import {
  encodeKeySpace,
  isKeySpaceOnHold,
  type KeySpace,
  parseKeySpace,
  peekNextKey,
  remainingKeys,
} from '../keys.ts';
import type { TreeState } from '../state.ts';
import type { Command, File, Reply } from '../types.ts';
import { badMutation, checkWrite, type Refusal } from './guards.ts';

type TakeKeys = Extract<Command, { kind: 'takeKeys' }>;

/*
 * These constants and the limits in `checkKeysRequest` affect `apply`, so they must not change
 * within a behaviour version.
 */

/** The last epoch whose keys are all below 2^53. */
const epochMax = 9006;
const defaultSkip = 10_000;
const namePattern = /^[a-z0-9][a-z0-9._-]{0,62}$/;

/**
 * Validates the parts of a request that do not depend on the tree. Returns `null` if they are
 * valid.
 */
export function checkKeysRequest({
  begin,
  count,
  space,
}: Pick<TakeKeys, 'begin' | 'count' | 'space'>): Refusal | null {
  if (!namePattern.test(space)) return badMutation(describeInvalidName(space));
  const { keysPerSetMax: max } = limits;
  if (count > max) {
    const reason = `Cannot take ${count} keys at once, only ${max}: take several sets`;
    return { ...badMutation(reason), code: 'ERR_TOO_LARGE', errorFileText: 'too large' };
  }
  if (count > 0 || begin !== null) return null;
  return badMutation(`Cannot take 0 keys: ask for 1 to ${max}`);
}

function describeInvalidName(space: string): string {
  const part = [
    [/[A-Z]/, 'a capital letter'],
    [/\//, 'a slash'],
    [/\s/, 'a blank'],
  ].find(([form]) => (form as RegExp).test(space))?.[1];
  const has = part === undefined ? '' : ` has ${part}, and`;
  const near = space.toLowerCase().replaceAll(/[^a-z0-9._-]+/g, '-');
  const suggestion = near
    .replace(/^[^a-z0-9]+/, '')
    .slice(0, 63)
    .replace(/-+$/, '');
  const rules = 'it begins with a-z or 0-9, and up to 62 of a-z, 0-9, ".", "_" and "-" follow';
  return `"${truncateForMessage(space)}"${has} is no name of a key space: ${rules}${suggestion && `; take "${suggestion}"`}`;
}

/**
 * K1: no key is issued twice. Each set starts after the previous one, and the space's file is
 * updated in the same step.
 */
export function takeKeys(draft: Draft, state: TreeState, command: TakeKeys): Reply | Refusal {
  const { begin, count, random } = command;
  const file = keySpaceFile(command.space);
  const old = draft.files.get(file);
  const refusal = checkKeysRequest(command) ?? checkWrite(draft, file, old, -1);
  if (refusal !== null) return refusal;
  const current = old === undefined ? newSpace(draft, state, command) : existingSpace(old, command);
  if ('code' in current) return current;
  const space = begin === null ? current : restartAt(current, begin, old === undefined, command);
  if ('code' in space) return space;
  if (begin === null && space.form !== 'uuid' && isKeySpaceOnHold(draft, file))
    return onHoldRefusal(space, command);
  if (count > remainingKeys(space)) return exhaustedRefusal(space, command);
  const { form } = space;
  const sets = space.sets + (count > 0 ? 1 : 0);
  draft.set(
    file,
    encodeKeySpace(
      form === 'uuid' ? { ...space, sets } : { ...space, sets, next: space.next + count },
    ),
  );
  const { revision } = draft;
  const first = peekNextKey(space);
  if (first === null) return { kind: 'keys', revision, form, first: revision, random, count };
  return { kind: 'keys', revision, form, first, random: 0, count };
}

function exhaustedRefusal(space: KeySpace, { space: name }: TakeKeys): Refusal {
  const hasNext = space.form === 'number' && space.epoch < epochMax;
  const hint = hasNext ? `begin its next epoch with -begin ${space.epoch + 1}, or ` : '';
  return badMutation(
    `"${name}" is used up, with ${remainingKeys(space)} keys left: ${hint}take another space`,
  );
}

function newSpace(
  { directories }: Draft,
  { lineage }: TreeState,
  { form: requested, skip, start }: TakeKeys,
): KeySpace | Refusal {
  const form = requested ?? 'uuid';
  const { keySpacesMax: max } = limits;
  if ((directories.get(keysDirectory) ?? 0) >= max) {
    const reason = `The cluster has ${max} key spaces, the most it keeps: take one that is there`;
    return { ...badMutation(reason), code: 'ERR_TOO_LARGE', errorFileText: 'too large' };
  }
  if (form !== 'short' && (start !== null || skip !== null)) return onlyShort(form);
  const sets = 0;
  if (form === 'uuid') return { form, sets };
  if (form === 'number') return { form, sets, epoch: lineage?.epoch ?? 1, next: 1 };
  const first = start ?? 1;
  return { form, sets, next: first, start: first, skip: skip ?? defaultSkip };
}

const onlyShort = (form: KeyForm): Refusal =>
  badMutation(`Only the form short has a start and a skip, not ${form}: ask for short with them`);

function existingSpace({ body }: File, command: TakeKeys): KeySpace | Refusal {
  const { begin, form, skip, space: name, start } = command;
  const space = parseKeySpace(body);
  if (space === null) {
    return badMutation(`"${keySpaceFile(name)}" was there before, and is no key space: delete it`);
  }
  if (form !== null && form !== space.form) {
    const reason = `"${name}" has the form ${space.form} for good, not ${form}`;
    return badMutation(`${reason}: ask for ${space.form}, or take another space`);
  }
  if (start === null && skip === null) return space;
  if (space.form !== 'short') return onlyShort(space.form);
  const isSame = (start ?? space.start) === space.start && (skip ?? space.skip) === space.skip;
  if (isSame || begin !== null) return space;
  const explanation = `"${name}" began at ${space.start} with a skip of ${space.skip}`;
  const least = `${formatSpaceFlags(command)}-begin ${space.next}`;
  return badMutation(`${explanation}: an operator can change it, with ${least} or higher`);
}

/** Formats the flags with which an operator can give the space the requested start and skip. */
const formatSpaceFlags = ({ skip, start }: TakeKeys): string =>
  `${start === null ? '' : `-start ${start} `}${skip === null ? '' : `-skip ${skip} `}`;

function restartAt(
  space: KeySpace,
  begin: number,
  isNew: boolean,
  { skip, space: name, start }: TakeKeys,
): KeySpace | Refusal {
  switch (space.form) {
    case 'uuid':
      return badMutation(`"${name}" gives UUIDs, which begin nowhere: leave -begin out`);
    case 'number': {
      const least = isNew ? 1 : space.epoch + 1;
      if (begin >= least && begin <= epochMax) return { ...space, epoch: begin, next: 1 };
      const what = `"${name}" can begin an epoch from ${least} to ${epochMax}, not ${begin}`;
      return badMutation(`${what}: numbers from a start of your choice are of the form short`);
    }
    case 'short':
      if (!isNew && begin < space.next) {
        const reason = `"${name}" has given ${space.next - 1}: begin above it, not at ${begin}`;
        return badMutation(reason);
      }
      return {
        ...space,
        next: begin,
        start: start ?? (isNew ? begin : space.start),
        skip: skip ?? space.skip,
      };
  }
}

function onHoldRefusal({ form }: KeySpace, command: TakeKeys): Refusal {
  const { space } = command;
  const where =
    form === 'number'
      ? 'an epoch N that no other cluster gave keys of'
      : 'a number N above all that were given';
  return badMutation(
    `"${space}" gives nothing yet: this cluster goes on from a copy, and others may have given its next keys. Say where it begins, at ${where}: doozer keys -form ${form} ${formatSpaceFlags(command)}-begin N ${space}`,
  );
}
