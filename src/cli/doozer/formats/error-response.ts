// Recognises the error messages that parse as a document, such as "404: Not Found", which a failed
// download or a command with `2>&1` leaves in place of the real input.

const errorKey = /^(?:[45]\d\d|errors?|error[_-]?\w+|message|msg|detail|fatal|curl|wget|doozer)$/i;

/** The keys that accompany those in the responses of common web frameworks and APIs. */
const detailKey =
  /^(?:code|status|status_?code|title|type|instance|reason|path|timestamp|success|ok|request_?id|documentation_url|kind|apiVersion|details)$/i;

/** `names` are the paths of the document's files, relative to its directory. */
export function isErrorResponse(names: readonly string[]): boolean {
  const keys = names.map((name) => name.split('/', 1)[0] ?? '');
  return (
    keys.some((key) => errorKey.test(key)) &&
    keys.every((key) => errorKey.test(key) || detailKey.test(key))
  );
}
