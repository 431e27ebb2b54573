/**
 * An XML element. Attributes and namespaces are dropped, because doozer needs neither from S3 or
 * STS.
 */
export type XmlElement = { readonly name: string; text: string; readonly children: XmlElement[] };

const tokenPattern =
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

const decodeEntities = (text: string): string =>
  text.replace(/&(?:#x([0-9a-f]{1,6})|#(\d{1,7})|(\w+));/gi, (whole, hex, decimal, name) => {
    if (name !== undefined) return entities.get(name) ?? whole;
    const code = hex === undefined ? Number(decimal) : Number.parseInt(hex, 16);
    return code <= 0x10ffff ? String.fromCodePoint(code) : whole;
  });

/**
 * Returns the root element, or `null` if the text is not XML, is truncated, or is nested too
 * deeply.
 */
export function parseXml(text: string): XmlElement | null {
  const root: XmlElement = { name: '', text: '', children: [] };
  const open = [root];
  tokenPattern.lastIndex = 0;
  while (tokenPattern.lastIndex < text.length) {
    const found = tokenPattern.exec(text);
    const inner = open.at(-1);
    if (found === null || inner === undefined || open.length > depthMax) return null;
    const [, end, begin, isEmpty, content] = found;
    if (content !== undefined) inner.text += decodeEntities(content);
    else if (begin !== undefined) {
      const element: XmlElement = { name: begin, text: '', children: [] };
      inner.children.push(element);
      if (isEmpty === '') open.push(element);
    } else if (end !== undefined && open.pop()?.name !== end) return null;
  }
  return open.length === 1 && root.children.length === 1 ? (root.children[0] ?? null) : null;
}

/** Returns the text of the first descendant with this name. */
export function findText(element: XmlElement | null, name: string): string | undefined {
  for (const child of element?.children ?? []) {
    const found = child.name === name ? child.text : findText(child, name);
    if (found !== undefined) return found;
  }
  return undefined;
}
