import { limits, type NodeId } from '../../../base/index.ts';
import type { Clock } from '../../../io/interfaces/index.ts';
import type { MemberReport } from '../rpc/index.ts';

/** A member has no entry until its first query has ended, and `null` if that got no response. */
export type ReportById = ReadonlyMap<string, MemberReport | null>;

/** Asks the other members for their health, as `doozer status` does. A slow one delays no other. */
export class MemberSurvey {
  readonly #clock: Clock;
  readonly #query: (address: string) => Promise<MemberReport | null>;
  readonly #stateById = new Map<string, { dueMs: number; report?: MemberReport | null }>();

  constructor(clock: Clock, query: (address: string) => Promise<MemberReport | null>) {
    this.#clock = clock;
    this.#query = query;
  }

  get reports(): ReportById {
    return new Map(
      [...this.#stateById].flatMap(([id, { report }]) =>
        report === undefined ? [] : [[id, report]],
      ),
    );
  }

  /** Starts the queries that are due, and forgets every node that is not in `addressById`. */
  update(addressById: ReadonlyMap<NodeId, string>, onError: (error: unknown) => void): void {
    for (const id of this.#stateById.keys())
      if (!addressById.has(id as NodeId)) this.#stateById.delete(id);
    for (const [id, address] of addressById) {
      const state = this.#stateById.get(id) ?? { dueMs: 0 };
      this.#stateById.set(id, state);
      if (this.#clock.now() < state.dueMs) continue;
      state.dueMs = Number.POSITIVE_INFINITY;
      void this.#query(address)
        .catch((error: unknown) => void onError(error))
        .then((report) => {
          // Another node may have taken over the address.
          state.report = report?.nodeId === id ? report : null;
          state.dueMs = this.#clock.now() + limits.webSurveyMs;
        });
    }
  }
}
