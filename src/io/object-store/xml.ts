/**
 * An XML element. Attributes and namespaces are dropped, because doozer needs neither from S3 or
 * STS.
 */
export type Xml = { readonly name: string; text: string; readonly children: Xml[] };

const piece =
  /<\?[\s\S]*?\?>|<!--[\s\S]*?-->|<\/(?:[\w.-]+:)?([\w.-]+)\s*>|<(?:[\w.-]+:)?([\w.-]+)(?:\s[^<>]*?)?(\/?)>|([^<]+)/y;

const entities: ReadonlyMap<string, string> = new Map([
  ['lt', '<'],
  ['gt', '>'],
  ['amp', '&'],
  ['quot', '"'],
  ['apos', "'"],
]);

/**
 * Responses of S3 and STS nest about five levels. The bound keeps `findText` from exhausting the
 * stack.
 */
const depthMax = 64;

const decoded = (text: string): string =>
  text.replace(/&(?:#x([0-9a-f]{1,6})|#(\d{1,7})|(\w+));/gi, (whole, hex, decimal, name) => {
    if (name !== undefined) return entities.get(name) ?? whole;
    const code = hex === undefined ? Number(decimal) : Number.parseInt(hex, 16);
    return code <= 0x10ffff ? String.fromCodePoint(code) : whole;
  });

/**
 * Returns the root element, or `null` if the text is not XML, is truncated, or is nested too
 * deeply.
 */
export function parseXml(text: string): Xml | null {
  const all: Xml = { name: '', text: '', children: [] };
  const open = [all];
  piece.lastIndex = 0;
  while (piece.lastIndex < text.length) {
    const found = piece.exec(text);
    const inner = open.at(-1);
    if (found === null || inner === undefined || open.length > depthMax) return null;
    const [, end, begin, isEmpty, words] = found;
    if (words !== undefined) inner.text += decoded(words);
    else if (begin !== undefined) {
      const element: Xml = { name: begin, text: '', children: [] };
      inner.children.push(element);
      if (isEmpty === '') open.push(element);
    } else if (end !== undefined && open.pop()?.name !== end) return null;
  }
  return open.length === 1 && all.children.length === 1 ? (all.children[0] ?? null) : null;
}

/** Returns the text of the first descendant with this name. */
export function textIn(element: Xml | null, name: string): string | undefined {
  for (const child of element?.children ?? []) {
    const found = child.name === name ? child.text : textIn(child, name);
    if (found !== undefined) return found;
  }
  return undefined;
}
