import { sameBytes } from '../../base/index.ts';
import {
  copySettings,
  DocumentError,
  type DocumentFormat,
  decodeDocument,
  findSecretSettings,
  formatSettingName,
  type Mapping,
  maskMessages,
  parseDocument,
} from '../../core/documents/index.ts';
import { runSchema } from './run-schema.ts';
import { InvalidValueError, listIssuePath, type Schema, type SchemaIssue } from './schema.ts';
import type { NextTurn } from './turns.ts';

export type StoredDocument = {
  readonly path: string;
  readonly body: Uint8Array;
  readonly format: DocumentFormat;
};

/** A smaller document takes a few milliseconds at most. */
const singleTurnBytesMax = 4096;

export const selectTurns = ({ length }: Uint8Array, yieldTurn: NextTurn): NextTurn =>
  length > singleTurnBytesMax ? yieldTurn : () => Promise.resolve();

/** Parses the versions of one document. A version that was offered is not parsed again when it is stored. */
export class DocumentParser {
  #last: { readonly body: Uint8Array; readonly document: object } | null = null;

  /** The caller must not change the result. @throws InvalidValueError */
  async parse({ body, format, path }: StoredDocument, nextTurn: NextTurn): Promise<object> {
    try {
      if (this.#last === null || !sameBytes(this.#last.body, body))
        this.#last = {
          body,
          document: await parseDocument(format, decodeDocument(body), nextTurn),
        };
      return this.#last.document;
    } catch (error) {
      if (!(error instanceof DocumentError)) throw error;
      throw new InvalidValueError([{ path, message: error.message }]);
    }
  }
}

/**
 * Parses a document, and validates the parser's value once.
 *
 * @throws InvalidValueError, or what the schema throws.
 */
export async function validateDocument<Value>(
  schema: Schema<Value>,
  stored: StoredDocument,
  parser: DocumentParser,
  yieldTurn: NextTurn,
): Promise<Value> {
  const { body, path } = stored;
  const nextTurn = selectTurns(body, yieldTurn);
  const parsed = await parser.parse(stored, nextTurn);
  // A schema may change its input.
  const document = copySettings(parsed) as object;
  await nextTurn();
  const result = await runSchema(schema, document);
  if (!result.issues) return result.value;
  const issues = Array.from(result.issues);
  await nextTurn();
  const secrets = new Set(findSecretSettings(path, document));
  const findValue = (issue: SchemaIssue): unknown =>
    listIssuePath(issue).reduce<unknown>(
      (value, key) => (value as Mapping | undefined)?.[key],
      document,
    );
  const messages = maskMessages(
    issues.map((issue) => ({
      message: issue.message,
      isAboutSecret: secrets.has(findValue(issue)),
    })),
    [...secrets],
  );
  throw new InvalidValueError(
    issues.map((issue, i) => {
      const name = formatSettingName(listIssuePath(issue));
      return { path, message: `${name && `${name}: `}${messages[i]}` };
    }),
  );
}
