/** A mistake in a document. The message starts with the line, if that is known. */
export class DocumentError extends Error {
  override readonly name = 'DocumentError';
  readonly line: number | null;

  constructor(line: number | null, reason: string) {
    super(line === null ? reason : `line ${line}: ${reason}`);
    this.line = line;
  }
}
