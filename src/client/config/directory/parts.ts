// A directory as a tree of parts, each of which has several forms that a schema may expect.

import { type NextTurn, visitInTurns } from '../turns.ts';
import { listReadings } from './readings.ts';

export type StoredFile = { readonly path: string; readonly body: Uint8Array };

export type Shape = 'object' | 'list' | 'listWithoutGaps' | 'absent';

/** The most items that a list of optional items may lack. */
const missingItemsMax = 16;

const ordinaryProperty = { configurable: true, enumerable: true, writable: true };

// Most parts are files, which share these.
const noChildren: ReadonlyMap<string, Part> = new Map();
const noItems: readonly Part[] = [];
const absent: readonly Shape[] = ['absent'];

/** A file, a directory, or a key that is not stored. */
export class Part {
  readonly name: string;
  /** The key for which `import --escape-keys` writes this name, or `null` if that is the name itself. */
  unescapedName: string | null = null;
  readonly path: string;
  readonly depth: number;
  readonly parent: Part | null;
  #children: Map<string, Part> | null = null;
  /** The children that have an `unescapedName`, by that name. */
  escapedChildren: Map<string, Part> | null = null;
  /** The children in the order of their numbers, if they may be a list with gaps. */
  items = noItems;
  /** The index of this part in the `items` of its parent. */
  position = 0;
  /** The content of a file, or `null` if it is not text. */
  readonly text: string | null;
  /** The readings of a file, or `null` for other parts. */
  readings: readonly unknown[] | null;
  shapes = absent;
  /** The index of the current reading or shape. */
  choice = 0;
  /** The schema's message for each choice that it has rejected. */
  readonly messages: string[] = [];
  /** True for a file that is text because the schema declares no type for it. */
  isUntyped = false;
  #key: string;

  constructor(parent: Part | null, name: string, body: Uint8Array | null) {
    this.parent = parent;
    this.name = name;
    this.#key = name;
    this.path = parent === null ? name : `${parent.path}/${name}`;
    this.depth = parent === null ? 0 : parent.depth + 1;
    this.readings = body && listReadings(body);
    this.text = this.readings?.find((reading) => typeof reading === 'string') ?? null;
  }

  get children(): ReadonlyMap<string, Part> {
    return this.#children ?? noChildren;
  }

  addChild(name: string, body: Uint8Array | null): Part {
    const child = new Part(this, name, body);
    this.#children ??= new Map();
    this.#children.set(name, child);
    return child;
  }

  /** The key under which the schema gets this part. */
  get key(): string {
    return this.parent?.form === 'listWithoutGaps' ? String(this.position) : this.#key;
  }

  /** Offers this part under its unescaped name. */
  unescape(): void {
    this.#key = this.unescapedName ?? this.name;
  }

  findChild(key: string): Part | undefined {
    if (this.form === 'listWithoutGaps') return this.items[Number(key)];
    return this.children.get(key) ?? this.escapedChildren?.get(key);
  }

  get hasNextChoice(): boolean {
    return this.messages.length < this.forms.length;
  }

  /** The readings of a file, or the shapes of another part. */
  get forms(): readonly unknown[] {
    return this.readings ?? this.shapes;
  }

  /** The current shape, or `null` for a file. */
  get form(): Shape | null {
    return this.readings === null ? (this.shapes[this.choice] ?? null) : null;
  }

  toValue(): unknown {
    if (this.readings !== null) return this.readings[this.choice];
    const { form } = this;
    if (form === 'absent') return undefined;
    const container = (form === 'object' ? {} : []) as Record<string, unknown>;
    for (const child of form === 'listWithoutGaps' ? this.items : this.children.values()) {
      const { key } = child;
      const value = child.toValue();
      if (value === undefined || (form !== 'object' && !isIndex(key))) continue;
      if (key !== '__proto__') container[key] = value;
      else Object.defineProperty(container, key, { ...ordinaryProperty, value });
    }
    return container;
  }

  /** The messages of further forms would only confuse. */
  describeRejection(): string {
    const [first = '', next = first] = this.messages;
    if (this.shapes.includes('listWithoutGaps')) return this.messages.at(-1) ?? '';
    return next === first ? first : `${first}; or if converted: ${next}`;
  }

  listDescendants(found: Part[] = []): Part[] {
    for (const child of this.children.values()) {
      found.push(child);
      child.listDescendants(found);
    }
    return found;
  }
}

const isIndex = (name: string): boolean => /^(?:0|[1-9][0-9]*)$/.test(name);

export async function buildParts(
  directory: string,
  files: readonly StoredFile[],
  nextTurn: NextTurn,
): Promise<Part> {
  const root = new Part(null, directory, null);
  const addFile = ({ body, path }: StoredFile): void => {
    let part = root;
    for (let start = directory.length + 1; start > 0;) {
      const end = path.indexOf('/', start);
      const name = path.slice(start, end === -1 ? undefined : end);
      part = part.children.get(name) ?? part.addChild(name, end === -1 ? body : null);
      start = end + 1;
    }
  };
  await visitInTurns(files, addFile, nextTurn);
  const completePart = (part: Part): void => {
    if (part.readings === null) setShapes(part);
    const key = unescapeName(part.name);
    if (key === null || part.parent === null || part.parent.children.has(key)) return;
    part.unescapedName = key;
    part.parent.escapedChildren = (part.parent.escapedChildren ?? new Map()).set(key, part);
  };
  await visitInTurns(root.listDescendants([root]), completePart, nextTurn);
  return root;
}

function setShapes(directory: Part): void {
  const children = [...directory.children.values()];
  const fits = (length: number) => children.every(({ name }) => Number(name) < length);
  if (!children.every(({ name }) => isIndex(name))) directory.shapes = ['object'];
  else if (children.length === 0) directory.shapes = ['object', 'list'];
  else if (fits(children.length)) directory.shapes = ['list', 'object'];
  else {
    directory.shapes = fits(children.length + missingItemsMax)
      ? ['object', 'list', 'listWithoutGaps']
      : ['object', 'listWithoutGaps'];
    directory.items = children.sort((a, b) => Number(a.name) - Number(b.name));
    for (const [position, item] of directory.items.entries()) item.position = position;
  }
}

/** Reverses `import --escape-keys`, which writes bytes as `=XX` and the empty key as `=`. */
function unescapeName(name: string): string | null {
  if (!name.includes('=') || !/^(?:[^=]|=[\dA-F]{2})*$/.test(name)) return name === '=' ? '' : null;
  try {
    return decodeURIComponent(name.replaceAll('=', '%'));
  } catch {
    return null;
  }
}
