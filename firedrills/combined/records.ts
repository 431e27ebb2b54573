// The applications' own records. All machines append to one file that no fault touches.
import { appendFileSync, closeSync, fstatSync, openSync, readSync } from 'node:fs';

export type Fact =
  | { readonly kind: 'write'; readonly id: string }
  | {
      readonly kind: 'key';
      readonly form: 'number' | 'short';
      readonly key: string;
      readonly tookMs: number;
    }
  | {
      readonly kind: 'lock';
      readonly token: number;
      readonly fromMs: number;
      readonly untilMs: number;
    }
  /** An edition is the time at which a client wrote it. */
  | { readonly kind: 'document'; readonly edition: number }
  | {
      readonly kind: 'response';
      readonly wanted: string;
      readonly service: string;
      readonly address: string;
      /** True if the gateway listed `service` at `address` before the request was sent. */
      readonly wasListed: boolean;
      readonly order: string;
      /** The machine that responded. */
      readonly server: string;
    }
  | { readonly kind: 'job-added' | 'job'; readonly id: string }
  | { readonly kind: 'session'; readonly wrongResult: string | null }
  | { readonly kind: 'shop-opened'; readonly orders: readonly string[]; readonly integrity: string }
  | { readonly kind: 'shop-runs'; readonly instance: string }
  /** A request of any kind that has ended, with `error` if it has failed. */
  | {
      readonly kind: 'request';
      readonly name: string;
      readonly tookMs: number;
      readonly error: string | null;
    }
  | { readonly kind: 'store-request'; readonly method: string };

export type Entry = Fact & {
  readonly atMs: number;
  readonly host: string;
  /** True in the other network, which has its own cluster. */
  readonly isStaging: boolean;
};

/** The monotonic clock, which all machines share and no fault changes. */
export const sharedMs = (): number => Number(process.hrtime.bigint() / 1000n) / 1000;

export function record(fact: Fact): void {
  const { DRILL_HOST: host = '', DRILL_RECORDS: file = '', DRILL_STAGING } = process.env;
  const entry: Entry = { ...fact, atMs: sharedMs(), host, isStaging: DRILL_STAGING === 'true' };
  appendFileSync(file, `${JSON.stringify(entry)}\n`);
}

/** Returns a function that reads the complete lines that the file has gained since its last call. */
export function followLines(file: string): () => string[] {
  let offset = 0;
  return () => {
    const handle = openSync(file, 'a+');
    const bytes = Buffer.alloc(fstatSync(handle).size - offset);
    readSync(handle, bytes, 0, bytes.length, offset);
    closeSync(handle);
    const length = bytes.lastIndexOf('\n') + 1;
    offset += length;
    return bytes.toString('utf8', 0, length).split('\n').slice(0, -1);
  };
}
