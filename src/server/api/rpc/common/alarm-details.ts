import { limits } from '../../../../base/index.ts';
import type { Alarms } from '../../../../core/health/index.ts';
import type { Clock, Logger } from '../../../../io/interfaces/index.ts';

export type AlarmDetailsDeps = {
  readonly alarms: Alarms;
  readonly clock: Pick<Clock, 'now'>;
  readonly logger: Pick<Logger, 'info'>;
};

/** Sets the details of alarms. They may change often, so it logs few of the changes. */
export class AlarmDetails {
  readonly #deps: AlarmDetailsDeps;
  readonly #loggedByAlarm = new Map<string, { readonly subject: string; readonly atMs: number }>();

  constructor(deps: AlarmDetailsDeps) {
    this.#deps = deps;
  }

  /** Does nothing unless the alarm is active. @param subject  `detail` without its figures. */
  set(alarm: string, detail: string, subject = detail): void {
    const { alarms, clock, logger } = this.#deps;
    const isFirst = !alarms.hasDetail(alarm);
    if (!alarms.setDetail(alarm, detail)) return;
    const logged = isFirst ? undefined : this.#loggedByAlarm.get(alarm);
    if (logged?.subject === subject) return;
    if (logged !== undefined && clock.now() - logged.atMs < limits.alarmDetailLogMs) return;
    this.#loggedByAlarm.set(alarm, { subject, atMs: clock.now() });
    logger.info({ alarm, detail }, 'alarm detail');
  }
}
