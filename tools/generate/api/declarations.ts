// Reads the public API from the built declarations, and formats its parts.
import { join } from 'node:path';
import ts from 'typescript';
import { top } from '../../lib/files.mjs';

/** An export, or a type that an export refers to. */
export type Declared = {
  readonly name: string;
  readonly symbol: ts.Symbol;
  readonly exported: 'value' | 'type' | 'no';
};

/** A function, method or property, with all its overloads. */
export type Member = { readonly name: string; readonly nodes: readonly ts.NamedDeclaration[] };

const entryFiles = ['client/connect', 'client/stores', 'server/embed'].map((module) =>
  join(top, 'dist/lib/types', module, 'index.d.ts'),
);

export class Api {
  readonly #program = ts.createProgram({
    rootNames: entryFiles,
    options: { module: ts.ModuleKind.NodeNext, lib: ['lib.esnext.d.ts'], types: [], strict: true },
  });
  readonly #checker = this.#program.getTypeChecker();
  readonly exports: readonly Declared[] = entryFiles.flatMap((file) =>
    this.#checker
      .getExportsOfModule(this.#checker.getSymbolAtLocation(this.#program.getSourceFile(file)!)!)
      .map((symbol) => ({
        name: symbol.name,
        symbol: this.#unalias(symbol),
        exported: symbol.declarations!.some(ts.isTypeOnlyExportDeclaration) ? 'type' : 'value',
      })),
  );

  #unalias(symbol: ts.Symbol): ts.Symbol {
    return symbol.flags & ts.SymbolFlags.Alias ? this.#checker.getAliasedSymbol(symbol) : symbol;
  }

  /** Returns the project's top-level symbols that the public parts of `nodes` refer to. */
  findReferences(nodes: readonly ts.Node[], options: FormatOptions = {}): ts.Symbol[] {
    const { hidesConstructor = true, omitted = [] } = options;
    const found = new Set<ts.Symbol>();
    const visit = (node: ts.Node): void => {
      if (isHidden(node, hidesConstructor) || omitted.includes(node)) return;
      const at = ts.isIdentifier(node) ? this.#checker.getSymbolAtLocation(node) : undefined;
      const symbol = at && this.#unalias(at);
      if (symbol?.declarations?.some(isProjectDeclaration)) found.add(symbol);
      ts.forEachChild(node, visit);
    };
    nodes.forEach(visit);
    return [...found];
  }

  /** Returns the declarations of the fields of a call's options, in all its overloads. */
  findOptions({ nodes }: Member): ts.PropertySignature[] {
    const fields = nodes
      .flatMap((node) => [...(toSignature(node)?.parameters ?? [])])
      .filter((parameter) => /options$|^(terms|instance)$/i.test(parameter.name.getText()))
      .map((parameter) => this.#checker.getTypeAtLocation(parameter))
      .flatMap((type) => (type.isUnion() ? type.types : [type]))
      .flatMap((type) => type.getProperties())
      .flatMap((property) => property.declarations?.slice(-1) ?? [])
      .filter(ts.isPropertySignature)
      .filter((field) => isInProject(field) && /^\w+$/.test(field.name.getText()))
      .filter(({ type }) => !/^(never|undefined)$/.test(type?.getText() ?? ''));
    return [...new Set(fields)];
  }
}

const isInProject = (node: ts.Node): boolean =>
  node.getSourceFile().fileName.startsWith(join(top, 'dist').replaceAll('\\', '/'));

export const toStatement = (node: ts.Node): ts.Node =>
  ts.isVariableDeclaration(node) ? node.parent.parent : node;

const isProjectDeclaration = (node: ts.Declaration): boolean =>
  isInProject(node) && toStatement(node).parent === node.getSourceFile();

function isHidden(node: ts.Node, hidesConstructor: boolean): boolean {
  if (hidesConstructor && ts.isConstructorDeclaration(node)) return true;
  const hiding = ts.ModifierFlags.Private | ts.ModifierFlags.Protected;
  return ts.isClassElement(node) && (ts.getCombinedModifierFlags(node) & hiding) !== 0;
}

/** Returns the signature of a function, a method, or a property whose type is a function. */
export function toSignature(node: ts.Node): ts.SignatureDeclaration | null {
  if (ts.isFunctionDeclaration(node) || ts.isMethodDeclaration(node) || ts.isMethodSignature(node))
    return node;
  const type = ts.isPropertySignature(node) || ts.isPropertyDeclaration(node) ? node.type : null;
  return type && ts.isFunctionTypeNode(type) ? type : null;
}

/** Returns the named public members that a class or an object type declares itself. */
export function listMembers({ symbol }: Declared): Member[] {
  const open = (node: ts.Node): readonly ts.NamedDeclaration[] => {
    if (ts.isClassDeclaration(node) || ts.isInterfaceDeclaration(node)) return node.members;
    if (ts.isTypeLiteralNode(node)) return node.members;
    if (ts.isTypeAliasDeclaration(node)) return open(node.type);
    return ts.isIntersectionTypeNode(node) ? node.types.flatMap(open) : [];
  };
  const members = symbol.declarations!.flatMap(open).filter((node) => !isHidden(node, true));
  const groups = Map.groupBy(members, (node) => node.name?.getText() ?? '');
  groups.delete('');
  return [...groups].map(([name, nodes]) => ({
    name: name.replace(/^\[Symbol\.(\w+)\]$/, '$1'),
    nodes,
  }));
}

export type FormatOptions = {
  readonly hidesConstructor?: boolean;
  /** Retains the doc comments of the fields. */
  readonly hasComments?: boolean;
  /** Members that are described elsewhere. */
  readonly omitted?: readonly ts.Node[];
};

/** Returns the source of a node without its own comment and its hidden members. */
export function formatCode(node: ts.Node, options: FormatOptions = {}): string {
  const { hidesConstructor = true, hasComments = false, omitted = [] } = options;
  const { text } = node.getSourceFile();
  let code = '';
  let position = node.getStart();
  const replace = (from: number, to: number, replacement: string): void => {
    code += text.slice(position, from) + replacement;
    position = to;
  };
  const visit = (child: ts.Node): void => {
    if (isHidden(child, hidesConstructor) || omitted.includes(child))
      replace(child.getFullStart(), child.end, '');
    // Quotes differ between full and incremental builds.
    else if (ts.isStringLiteral(child)) replace(child.getStart(), child.end, `'${child.text}'`);
    else ts.forEachChild(child, visit);
  };
  visit(node);
  replace(node.end, node.end, '');
  if (!hasComments) code = code.replaceAll(/\s*\/\*\*.*?\*\//gs, '');
  const margin = /^ */.exec(text.slice(text.lastIndexOf('\n', node.getStart()) + 1))![0].length;
  return code
    .replace(/^(export )?(declare )?/, '')
    .replaceAll(/^ +/gm, ({ length }) => {
      const depth = Math.max(0, length - margin);
      return ' '.repeat(Math.floor(depth / 4) * 2 + (depth % 4));
    })
    .replaceAll(/\{\n((?: +[^{}/*\n]+;\n)*) *\}/g, (whole, fields: string) => {
      const line = `{ ${toOneLine(fields).replace(/;$/, '')} }`.replace('{  }', '{}');
      return line.length <= 70 ? line : whole;
    });
}

export const toOneLine = (text: string): string => text.trim().replaceAll(/\s*\n\s*/g, ' ');

/** Returns a node's doc comment as Markdown, or an empty string. */
export function formatComment(node: ts.Node): string {
  const leading = node.getSourceFile().text.slice(node.getFullStart(), node.getStart());
  const [, comment = ''] = [...leading.matchAll(/\/\*\*(.*?)\*\//gs)].at(-1) ?? [];
  return comment
    .replaceAll(/^ *\*? ?/gm, '')
    .replaceAll(/\n*^@example\s*(.*?)\s*(?=^@|(?!.))/gms, '\n\n```ts\n$1\n```\n')
    .replaceAll(/\n*^@(\w)(\w+)/gm, (_, first, rest) => `\n\n*${first.toUpperCase()}${rest}:*`)
    .trim();
}
