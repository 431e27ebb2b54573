import {
  DocumentError,
  type DocumentFormat,
  decodeDocument,
  findSecretSettings,
  formatSettingName,
  type Mapping,
  maskMessages,
  parseDocument,
} from '../../core/documents/index.ts';
import { InvalidValueError, listIssuePath, type Schema, type SchemaIssue } from './schema.ts';
import type { NextTurn } from './turns.ts';

export type StoredDocument = {
  readonly path: string;
  readonly body: Uint8Array;
  readonly format: DocumentFormat;
};

/**
 * Parses a document, and validates the parser's value once.
 *
 * @throws InvalidValueError, or what the schema throws.
 */
export async function validateDocument<Value>(
  schema: Schema<Value>,
  { body, format, path }: StoredDocument,
  nextTurn: NextTurn,
): Promise<Value> {
  let document: object;
  try {
    document = await parseDocument(format, decodeDocument(body), nextTurn);
  } catch (error) {
    if (!(error instanceof DocumentError)) throw error;
    throw new InvalidValueError([{ path, message: error.message }]);
  }
  await nextTurn();
  const result = await schema['~standard'].validate(document);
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
