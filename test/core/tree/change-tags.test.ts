import { expect, test } from 'vitest';
import { unstatedPurpose } from '../../../src/base/index.ts';
import {
  changePurposesVersion,
  changeTagsVersion,
  formatStateDigest,
} from '../../../src/core/tree/index.ts';
import { decodeEnvelope, encodeEnvelope } from '../../../src/protocol/index.ts';
import { envelopeOf } from '../../support/envelope.ts';
import { Driver } from './driver.ts';

const command = { kind: 'set', path: '/a', body: Uint8Array.of(1), guard: -1 };
const tagged = (changeTag) => ({ ...envelopeOf(command), changeTag });

function digestAfter(behaviourVersion: number, envelope): string {
  const driver = new Driver();
  driver.found({}, {}, behaviourVersion);
  return formatStateDigest(driver.take({ kind: 'command', envelope }).state);
}

test('a change tag does not affect the state', () => {
  expect(digestAfter(changeTagsVersion, tagged('1:0000000a'))).toBe(
    digestAfter(changeTagsVersion, envelopeOf(command)),
  );
});

test('before the upgrade is finished, a tagged command is unreadable, as it is for 0.4.0', () => {
  expect(digestAfter(changeTagsVersion - 1, tagged(7))).toBe(
    digestAfter(changeTagsVersion - 1, envelopeOf({ kind: 'unreadable' })),
  );
});

test('an id that could not be printed in a command makes the entry unreadable', () => {
  expect(decodeEnvelope(encodeEnvelope(tagged('1; reboot'))).command.kind).toBe('unreadable');
});

const described = (fields) =>
  tagged({ tag: '1:0000000a', purpose: { ...unstatedPurpose, ...fields } });

test('a purpose does not affect the state, and is unreadable until the upgrade is finished, as for 0.6.0', () => {
  const envelope = described({ action: 'put' });
  expect([8, 7].map((version) => digestAfter(version, envelope))).toEqual([
    digestAfter(changePurposesVersion, envelopeOf(command)),
    digestAfter(changePurposesVersion - 1, envelopeOf({ kind: 'unreadable' })),
  ]);
});

test('an entry whose client states no purpose is as long as in 0.6.0', () => {
  expect(encodeEnvelope(described({}))).toHaveLength(encodeEnvelope(tagged('1:0000000a')).length);
});
