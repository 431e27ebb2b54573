import { decodeUtf8, utf8 } from '../../../../src/base/index.ts';
import {
  type Command,
  defaultTreeLimits,
  type EtcdAction,
  EtcdKeyValue,
  type EtcdOperation,
  type EtcdTxn,
  emptyTree,
  etcdVersion,
  scanEtcdResults,
} from '../../../../src/core/tree/index.ts';
import { decodeEnvelope, encodeEnvelope } from '../../../../src/protocol/index.ts';
import { envelopeOf } from '../../../support/envelope.ts';
import { finish } from '../../../support/scan.ts';
import { Driver } from '../driver.ts';

export const put = (key: string, value = 'v', more = {}): EtcdOperation => ({
  ...{ kind: 'put', key, value: utf8(value), lease: 0n },
  ...{ prevKv: false, ignoreValue: false, ignoreLease: false, ...more },
});

export const del = (key: string, rangeEnd = '', prevKv = false): EtcdOperation => ({
  kind: 'deleteRange',
  key,
  rangeEnd,
  prevKv,
});

export const range = (key: string, rangeEnd = '', more = {}) =>
  ({
    ...{ kind: 'range', key, rangeEnd, limit: 0, revision: 0 },
    ...{ sortOrder: 'none', sortTarget: 'key', keysOnly: false, countOnly: false },
    ...{ minModRevision: 0, maxModRevision: 0, minCreateRevision: 0, maxCreateRevision: 0 },
    ...more,
  }) as Extract<EtcdOperation, { kind: 'range' }>;

export const txn = (...success: EtcdOperation[]): EtcdTxn => ({
  kind: 'txn',
  compares: [],
  success,
  failure: [],
});

/** Takes a key of a result, or a version of the index. */
export function plainKv(given) {
  const kv = given instanceof EtcdKeyValue ? given : new EtcdKeyValue(given);
  const { key, createRevision: create, modRevision: mod, version, lease } = kv;
  return { key, value: decodeUtf8(kv.value), create, mod, version, lease };
}

/** A tree with the etcd API enabled. Every command passes through its log encoding. */
export class EtcdDriver extends Driver {
  constructor({
    historyBytesMax = 2 ** 30,
    checked = true,
    enabled = true,
    version = etcdVersion,
  } = {}) {
    super(emptyTree(), checked);
    this.found({}, defaultTreeLimits, version);
    if (enabled) this.act({ kind: 'enable', historyBytesMax });
  }

  get etcd() {
    return this.state.etcd!;
  }

  override command(command: Command) {
    return super.command(decodeEnvelope(encodeEnvelope(envelopeOf(command))).command);
  }

  /** Returns the outcome, or the reason if the action was rejected. */
  act(action: EtcdAction): any {
    const { reply } = this.command({ kind: 'etcd', action });
    if (reply?.kind !== 'etcd') throw new Error(`unexpected reply: ${JSON.stringify(reply)}`);
    return reply.outcome.kind === 'rejected' ? reply.outcome.reason : reply.outcome;
  }

  /** Returns the results, or the reason if the transaction was rejected. */
  run(request: EtcdTxn): any {
    const outcome = this.act(request);
    if (typeof outcome === 'string') return outcome;
    return finish(scanEtcdResults(this.etcd, request, outcome, this.etcd.revision));
  }

  /** Puts `count` keys whose names start with `prefix`, a hundred per revision. */
  fill(prefix: string, count: number, more = {}): void {
    for (let from = 0; from < count; from += 100) {
      const length = Math.min(100, count - from);
      const name = (i: number) => prefix + String(from + i).padStart(6, '0');
      this.act(txn(...Array.from({ length }, (_, i) => put(name(i), 'v', more))));
    }
  }
}
