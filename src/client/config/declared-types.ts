// Reads the types that a schema declares through Standard JSON Schema.
import { errorMessage } from '../../base/index.ts';
import { guardPromises } from './promise-guard.ts';
import type { Schema } from './schema.ts';

/** The keywords that say which type a value has, and the marks that `libraryOptions` adds. */
export type JsonSchema = {
  readonly $ref?: string;
  type?: string | readonly string[];
  readonly const?: unknown;
  readonly enum?: readonly unknown[];
  readonly anyOf?: readonly JsonSchema[];
  readonly oneOf?: readonly JsonSchema[];
  readonly allOf?: readonly JsonSchema[];
  readonly properties?: Readonly<Record<string, JsonSchema>>;
  readonly patternProperties?: unknown;
  readonly propertyNames?: JsonSchema;
  readonly additionalProperties?: JsonSchema | boolean;
  readonly required?: readonly string[];
  readonly prefixItems?: readonly JsonSchema[];
  readonly items?: JsonSchema | boolean;
  readonly minItems?: number;
  isUndeclared?: boolean;
  /** The index of the schema in `DeclaredTypes.caught`, because zod copies its result as JSON. */
  caughtIndex?: number;
  isCoerced?: boolean;
  isOptional?: boolean;
  isLoose?: boolean;
  /** The digits of the bigint constants, because zod copies its result as JSON. */
  bigints?: readonly string[];
  sides?: readonly JsonSchema[] | undefined;
};

/** One alternative of a declared type, without references, unions and intersections. */
export type Option = {
  /** A type of JSON, `bigint`, or `null` if the schema does not say. */
  readonly type: string | null;
  readonly constants: ReadonlySet<unknown> | null;
  /** The keys of an object, or the positions of a tuple. */
  readonly members: ReadonlyMap<string, JsonSchema>;
  /** The type of the other keys or items. */
  readonly rest: JsonSchema | null;
  readonly required: readonly string[];
  readonly needsItems: boolean;
  /** `null` unless it has a fallback. */
  readonly caughtIndex: number | null;
  readonly isCoerced: boolean;
  readonly isOptional: boolean;
  /** True for an object that keeps other keys, although it declares no `rest`. */
  readonly isLoose: boolean;
};

type ZodDefinition = {
  readonly type: string;
  readonly coerce?: boolean;
  readonly values?: readonly unknown[];
  readonly in?: ZodSchema;
  readonly innerType?: Schema;
};
type ZodSchema = { readonly _zod: { readonly def: ZodDefinition } };
type ValibotSchema = {
  readonly type: string;
  readonly literal?: unknown;
  readonly options?: readonly unknown[];
  readonly getter?: (input: unknown) => unknown;
  readonly entries?: Readonly<Record<string, ValibotSchema>>;
  readonly item?: ValibotSchema;
  readonly value?: ValibotSchema;
  readonly wrapped?: ValibotSchema;
  readonly '~run': (dataset: object, config: object) => unknown;
};

function markBigints(jsonSchema: JsonSchema, values: readonly unknown[]): void {
  const bigints = values.filter((value) => typeof value === 'bigint');
  if (bigints.length > 0) jsonSchema.bigints = bigints.map(String);
}

function markZod(
  context: { zodSchema: ZodSchema; jsonSchema: JsonSchema },
  caught: Schema[],
): void {
  const { jsonSchema } = context;
  const { coerce, in: first, innerType, type, values } = context.zodSchema._zod.def;
  // zod declares the result of a `preprocess` or `success`.
  if (first?._zod.def.type === 'transform' || type === 'success') jsonSchema.isUndeclared = true;
  if (type === 'bigint') jsonSchema.type = 'bigint';
  // zod declares a bigint literal as a number.
  markBigints(jsonSchema, values ?? []);
  // zod later merges them into one object, which no longer shows that a side is loose.
  if (type === 'intersection') jsonSchema.sides = jsonSchema.allOf;
  if (type === 'catch' && innerType) jsonSchema.caughtIndex ??= caught.push(innerType) - 1;
  // A coerced date would also take a boolean or null, as 1 January 1970.
  if (coerce && type === 'date') jsonSchema.type = ['string', 'number'];
  else if (coerce) jsonSchema.isCoerced = true;
  if (['optional', 'default', 'prefault'].includes(type)) jsonSchema.isOptional = true;
}

/** valibot hides the inner schema, but passes its issues to the `fallback` of `this`. */
function removeValibotFallback(schema: ValibotSchema): Schema {
  const validate = async (value: unknown): Promise<unknown> => {
    let result: unknown = { value };
    const fallback = (rejected: unknown): void => {
      result = rejected;
    };
    await schema['~run'].call({ ...schema, fallback }, { value }, {});
    return result;
  };
  return { '~standard': { validate } } as Schema;
}

function markValibot(
  context: { valibotSchema: ValibotSchema; jsonSchema: JsonSchema },
  caught: Schema[],
): void {
  const { jsonSchema, valibotSchema } = context;
  // Such a `lazy` chooses the type by the value.
  if (valibotSchema.getter?.length) jsonSchema.isUndeclared = true;
  if (valibotSchema.type === 'bigint') jsonSchema.type = 'bigint';
  const { literal, options = [literal] } = valibotSchema;
  markBigints(jsonSchema, options);
  if (valibotSchema.type === 'loose_object') jsonSchema.isLoose = true;
  const markFallback = (node: JsonSchema | boolean | undefined, schema?: ValibotSchema): void => {
    if (typeof node === 'object' && typeof schema === 'object' && 'fallback' in schema)
      node.caughtIndex ??= caught.push(removeValibotFallback(schema)) - 1;
  };
  markFallback(jsonSchema, valibotSchema);
  // valibot does not call this for a pipe, so the fallback of one shows only in the schema around it.
  for (const [key, property] of Object.entries(jsonSchema.properties ?? {}))
    markFallback(property, valibotSchema.entries?.[key]);
  markFallback(jsonSchema.items, valibotSchema.item);
  markFallback(jsonSchema.additionalProperties, valibotSchema.value);
  markFallback(
    valibotSchema.type.startsWith('null') ? jsonSchema.anyOf?.[0] : jsonSchema,
    valibotSchema.wrapped,
  );
  if (['optional', 'nullish', 'undefinedable'].includes(valibotSchema.type))
    jsonSchema.isOptional = true;
}

type ArkTypeGap = { base: JsonSchema; code: string; domain?: string; unit?: unknown };

function approximateArkType({ base, code, domain, unit }: ArkTypeGap): JsonSchema {
  if (domain === 'bigint') return { ...base, type: 'bigint' };
  if (typeof unit === 'bigint') return { ...base, const: unit };
  // The `base` of a list with fixed last items would give those the wrong type.
  return code === 'arrayPostfix' ? {} : base;
}

/** Without these, a library throws for a type that JSON lacks, and hides its fallbacks. */
function createLibraryOptions(vendor: unknown, caught: Schema[]): object | undefined {
  const withCaught =
    <Context>(mark: (context: Context, caught: Schema[]) => void) =>
    (context: Context): void =>
      mark(context, caught);
  if (vendor === 'zod') return { unrepresentable: 'any', override: withCaught(markZod) };
  if (vendor === 'valibot') return { errorMode: 'ignore', overrideSchema: withCaught(markValibot) };
  return vendor === 'arktype' ? { fallback: approximateArkType } : undefined;
}

/** An intersection of unions with more alternatives counts as undeclared. */
const optionsMax = 1000;

const anything: JsonSchema = {};
const undeclared = toOption(anything, null);

export class DeclaredTypes {
  readonly root: JsonSchema;
  /** The parts of the schema that have a fallback, each without it. */
  readonly caught: readonly Schema[];
  /** False if any item of a list may be optional. */
  readonly showsOptionalItems: boolean;
  readonly #options = new WeakMap<JsonSchema, readonly Option[]>();
  readonly #readers = new WeakMap<JsonSchema, readonly Option[]>();

  constructor(root: JsonSchema, vendor: unknown, caught: readonly Schema[] = []) {
    this.caught = caught;
    this.root = root;
    this.showsOptionalItems = vendor === 'zod' || vendor === 'valibot';
  }

  listOptions(node: JsonSchema): readonly Option[] {
    if (typeof node !== 'object' || node.isUndeclared) return [undeclared];
    const known = this.#options.get(node);
    if (known !== undefined) return known;
    // A union may refer to itself.
    this.#options.set(node, [undeclared]);
    const factors = [
      ...(node.$ref === undefined ? [] : [[this.#resolve(node.$ref)]]),
      ...[node.anyOf, node.oneOf].filter((union) => union !== undefined),
      ...(node.allOf ?? []).map((factor) => [factor]),
    ];
    let options = [node.type ?? null].flat().map((type) => toOption(node, type));
    for (const union of factors) {
      const others = union.flatMap((one) => this.listOptions(one));
      options =
        options.length > 1 && options.length * others.length > optionsMax
          ? [undeclared]
          : options.flatMap((option) => others.flatMap((other) => intersect(option, other)));
    }
    this.#options.set(node, options);
    return options;
  }

  /** Like `listOptions`, but lists each side of an intersection, because each gets the whole value. */
  listReaders(node: JsonSchema): readonly Option[] {
    if (typeof node !== 'object' || node.isUndeclared) return [undeclared];
    const known = this.#readers.get(node);
    if (known !== undefined) return known;
    this.#readers.set(node, [undeclared]);
    const { $ref, allOf = node.sides ?? [], anyOf = [], oneOf = [], type = null } = node;
    const inner = [
      ...($ref === undefined ? [] : [this.#resolve($ref)]),
      ...allOf,
      ...anyOf,
      ...oneOf,
    ];
    const own = type === null && inner.length > 0 ? [] : [type].flat();
    const readers = [
      ...own.map((one) => toOption(node, one)),
      ...new Set(inner.flatMap((one) => this.listReaders(one))),
    ];
    this.#readers.set(node, readers);
    return readers;
  }

  #resolve(reference: string): JsonSchema {
    const [start, ...keys] = reference.split('/');
    const found = keys.reduce<unknown>(
      (node, key) =>
        (node as Record<string, unknown> | null)?.[key.replace(/~1/g, '/').replace(/~0/g, '~')],
      start === '#' ? this.root : null,
    );
    return found ?? anything;
  }
}

function toOption(node: JsonSchema, type: string | null): Option {
  const declared = 'const' in node ? [node.const] : node.enum;
  const constants = node.bigints
    ? [
        ...node.bigints.map(BigInt),
        ...(declared ?? []).filter((one) => !node.bigints?.includes(String(one))),
      ]
    : declared;
  const others = type === 'array' ? (node.items ?? !node.prefixItems) : node.additionalProperties;
  const rest = others === true || node.patternProperties ? anything : others || null;
  const recordKeys = (node.propertyNames?.enum ?? [node.propertyNames?.const]).filter(
    (key) => typeof key === 'string',
  );
  return {
    type: type === 'integer' ? 'number' : type,
    constants: constants === undefined ? null : new Set(constants),
    members: new Map([
      ...recordKeys.map((key) => [key, rest ?? anything] as const),
      ...Object.entries((type === 'array' ? node.prefixItems : node.properties) ?? {}),
    ]),
    rest,
    required: node.required ?? [],
    needsItems: (node.minItems ?? 0) > 0,
    caughtIndex: node.caughtIndex ?? null,
    isCoerced: node.isCoerced === true,
    isOptional: node.isOptional === true,
    isLoose: node.isLoose === true,
  };
}

function intersect(a: Option, b: Option): Option[] {
  if (a.type !== null && b.type !== null && a.type !== b.type) return [];
  const both = (first: JsonSchema | null | undefined, second: JsonSchema): JsonSchema =>
    first ? { allOf: [first, second] } : second;
  const members = new Map(a.members);
  for (const [key, node] of b.members) members.set(key, both(members.get(key), node));
  return [
    {
      type: a.type ?? b.type,
      constants: a.constants ?? b.constants,
      members,
      rest: b.rest === null ? a.rest : both(a.rest, b.rest),
      required: [...a.required, ...b.required],
      needsItems: a.needsItems || b.needsItems,
      caughtIndex: a.caughtIndex ?? b.caughtIndex,
      isCoerced: a.isCoerced || b.isCoerced,
      isOptional: a.isOptional || b.isOptional,
      isLoose: a.isLoose || b.isLoose,
    },
  ];
}

export const hasFallback = ({ caughtIndex }: Option): boolean => caughtIndex !== null;

export const isUndeclared = ({ constants, type }: Option): boolean =>
  type === null && constants === null;

type StandardProperties = {
  readonly vendor?: string;
  readonly jsonSchema?: { readonly input: (options: object) => JsonSchema };
};

/** An error says why the library could not produce a JSON Schema. */
const typesBySchema = new WeakMap<Schema, DeclaredTypes | Error>();

/** Returns `null` if the schema has no JSON Schema, or its library cannot produce one. */
export async function findDeclaredTypes(schema: Schema): Promise<DeclaredTypes | null> {
  const { jsonSchema, vendor } = schema['~standard'] as StandardProperties;
  if (jsonSchema !== undefined && !typesBySchema.has(schema)) {
    const caught: Schema[] = [];
    const options = {
      target: 'draft-2020-12',
      libraryOptions: createLibraryOptions(vendor, caught),
    };
    // The conversion calls the schema's functions for defaults and lazy types.
    const result = await guardPromises(() => jsonSchema.input(options)).then(
      (root) => new DeclaredTypes(root, vendor, caught),
      (cause: unknown) => new Error(errorMessage(cause)),
    );
    typesBySchema.set(schema, result);
  }
  const types = typesBySchema.get(schema);
  return types instanceof DeclaredTypes ? types : null;
}

const remedyByVendor: ReadonlyMap<unknown, string> = new Map([
  ['valibot', 'wrap it in toStandardJsonSchema of @valibot/to-json-schema'],
  ['zod', 'use "zod" 4.2 or later instead of zod 3 or "zod/mini"'],
]);

/** Says why `findDeclaredTypes` has returned `null`, and what would help. */
export function explainMissingTypes(schema: Schema): string {
  const { vendor } = schema['~standard'] as StandardProperties;
  const subject = vendor === undefined ? 'this schema' : `this schema of "${vendor}"`;
  const failure = typesBySchema.get(schema);
  if (failure instanceof Error)
    return `${subject} fails to produce its JSON Schema (${failure.message}); correct that`;
  const remedy = remedyByVendor.get(vendor) ?? 'use a schema that implements Standard JSON Schema';
  return `${subject} declares none; ${remedy}`;
}
