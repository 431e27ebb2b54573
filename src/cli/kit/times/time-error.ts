/** Explains why a text is not one moment. */
export class TimeError extends Error {
  /** True if the text has several readings, which the message then names. */
  readonly isAmbiguous: boolean;

  constructor(reason = '', isAmbiguous = false) {
    super(reason);
    this.isAmbiguous = isAmbiguous;
  }
}

/** Each reading must be a text that is accepted, optionally followed by an explanation. */
export const ambiguityError = (reason: string, readings: readonly string[]): TimeError =>
  new TimeError(`${reason}; write ${readings.join(' or ')}`, true);
