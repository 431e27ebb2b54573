/** Thrown if the machine or user lacks something that a drill needs. The message says what. */
export class CannotRun extends Error {}
