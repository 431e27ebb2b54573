import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { bootNumber, nodeId, utf8 } from '../../src/base/index.ts';
import type { Path } from '../../src/core/paths/index.ts';
import { type Command, defaultTreeLimits } from '../../src/core/tree/index.ts';
import {
  decodeEnvelope,
  decodeOrigin,
  encodeEnvelope,
  nilOrigin,
} from '../../src/protocol/index.ts';
import { scale } from '../support/scale.ts';
import { cluster, envelopeOf, withByte } from './support.ts';

const path = (text: string) => text as Path;

const set: Command = { kind: 'set', path: path('/a/b-c.d'), body: utf8('body'), guard: 41 };
const found: Command = {
  kind: 'found',
  lineage: { clusterId: cluster, epoch: 1, epochId: '' },
  name: 'lökal',
  behaviourVersion: 1,
  limits: defaultTreeLimits,
  files: [{ path: path('/ctl/name'), body: utf8('lökal') }],
};

describe('commands', () => {
  test('copies a large body, so that a file does not retain its frame', () => {
    const bytes = encodeEnvelope(envelopeOf({ ...set, body: new Uint8Array(257) }));
    const { command } = decodeEnvelope(bytes);
    if (command.kind !== 'set') throw new Error('expected a set');
    expect(command.body.buffer).not.toBe(bytes.buffer);
    expect(command.body.buffer.byteLength).toBe(257);
  });

  test('round-trips guards of either sign up to 2^53 - 1', () => {
    const most = Number.MAX_SAFE_INTEGER;
    for (const guard of [0, -1, -2, 2 ** 32, -(2 ** 32), -(2 ** 32) - 1, most, -most]) {
      const envelope = envelopeOf({ kind: 'delete', path: path('/a'), guard });
      expect(decodeEnvelope(encodeEnvelope(envelope))).toEqual(envelope);
    }
  });

  test('keeps the origin of an unknown command, so that the proposer gets a reply', () => {
    const envelope = envelopeOf({ kind: 'nop' });
    const bytes = encodeEnvelope(envelope);
    const unreadable = envelopeOf({ kind: 'unreadable' });
    expect(decodeEnvelope(withByte(bytes, 1, 99))).toEqual(unreadable);
    expect(decodeEnvelope(withByte(bytes, 0, 2))).toEqual(unreadable);
    expect(decodeEnvelope(new Uint8Array([...bytes, 0]))).toEqual(unreadable);
  });

  test('uses the nil origin if the origin is malformed', () => {
    const bytes = encodeEnvelope(envelopeOf({ kind: 'nop' }));
    for (const broken of [
      new Uint8Array(0),
      bytes.subarray(0, 33),
      withByte(bytes, 5, 0x20),
      withByte(bytes, 24, 0xff),
      withByte(bytes, 33, 0xff),
    ]) {
      expect(decodeOrigin(broken)).toBe(nilOrigin);
      expect(decodeEnvelope(broken)).toEqual({
        origin: nilOrigin,
        session: 0,
        seq: 0,
        ackedBelow: 0,
        by: null,
        wallSeconds: 0,
        command: { kind: 'unreadable' },
      });
    }
  });

  test.each(['', 'a', '//', '/a/', '/a//b', '/a b', '/a\n', '/ä'])(
    'decodes a command with the invalid path %j as unreadable',
    (text) => {
      const bytes = encodeEnvelope(
        envelopeOf({ kind: 'delete', path: path(text.replace('ä', '\xe4')), guard: 0 }),
      );
      expect(decodeEnvelope(bytes).command).toEqual({ kind: 'unreadable' });
    },
  );

  test('cannot encode an unreadable command', () => {
    expect(() => encodeEnvelope(envelopeOf({ kind: 'unreadable' }))).toThrow('cannot encode');
  });

  test('decodes arbitrary bytes without throwing', async () => {
    const whole = encodeEnvelope(envelopeOf(found));
    await fc.assert(
      fc.property(
        fc.oneof(
          fc.uint8Array({ maxLength: 200 }),
          fc
            .tuple(fc.nat(whole.length - 1), fc.nat(255))
            .map(([at, value]) => withByte(whole, at, value)),
          fc.nat(whole.length - 1).map((length) => whole.subarray(0, length)),
        ),
        (bytes) => {
          const { origin } = decodeEnvelope(bytes);
          expect(origin).toEqual(decodeOrigin(bytes));
        },
      ),
      { numRuns: scale(2000) },
    );
  });

  test('round-trips any set command', async () => {
    const name = fc.stringMatching(/^[A-Za-z0-9.-]{1,12}$/);
    await fc.assert(
      fc.property(
        fc.array(name, { minLength: 1, maxLength: 6 }),
        fc.uint8Array({ maxLength: 300 }),
        fc.maxSafeInteger(),
        fc.maxSafeNat(),
        fc.stringMatching(/^[A-Z2-7]{16}$/),
        (names, body, guard, n, id) => {
          const command = { kind: 'set', path: path(`/${names.join('/')}`), body, guard } as const;
          const origin = { node: nodeId(id), boot: bootNumber(n), n };
          const envelope = { ...envelopeOf(command), origin };
          expect(decodeEnvelope(encodeEnvelope(envelope))).toEqual(envelope);
        },
      ),
    );
  });
});
