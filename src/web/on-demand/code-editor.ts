// CodeMirror, configured for the page. It lives in a shadow root, where it uses constructed style
// sheets. In the document it would add a style element, which the content security policy forbids.
import { defaultKeymap, history, historyKeymap } from '@codemirror/commands';
import { json } from '@codemirror/lang-json';
import { yaml } from '@codemirror/lang-yaml';
import {
  bracketMatching,
  ensureSyntaxTree,
  HighlightStyle,
  syntaxHighlighting,
} from '@codemirror/language';
import { lintGutter, setDiagnostics } from '@codemirror/lint';
import { search, searchKeymap } from '@codemirror/search';
import { Compartment, type EditorState } from '@codemirror/state';
import { EditorView, highlightSpecialChars, keymap, lineNumbers } from '@codemirror/view';
import { tags } from '@lezer/highlight';
import type { SyntaxCheck } from '../editing/syntax.tsx';

const parseMsMax = 200;
const languages = { JSON: json(), YAML: yaml(), TOML: [] };

/** Mod-Enter belongs to the page, which reviews the changes. Tab is not bound, so it moves the focus. */
const keys = [
  ...defaultKeymap.filter(({ key }) => key !== 'Mod-Enter'),
  ...historyKeymap,
  ...searchKeymap,
];

const highlighting = HighlightStyle.define([
  { tag: tags.propertyName, color: 'var(--accent)' },
  { tag: tags.string, color: 'var(--string)' },
  {
    tag: [tags.number, tags.bool, tags.null, tags.labelName, tags.typeName],
    color: 'var(--literal)',
  },
  { tag: [tags.comment, tags.meta], color: 'var(--dim)' },
]);

// CodeMirror draws its error marks with `data:` images, which the policy forbids too.
const theme = EditorView.theme({
  '&.cm-editor': {
    position: 'absolute !important',
    inset: '0',
    color: 'var(--ink)',
    background: 'var(--sheet)',
  },
  '&.cm-focused': { outline: 'none' },
  '.cm-scroller': { font: '13px / 19px var(--mono)' },
  '.cm-content': { caretColor: 'var(--ink)' },
  '.cm-gutters, .cm-panels, .cm-tooltip': {
    color: 'var(--dim)',
    background: 'var(--paper)',
    borderColor: 'var(--rule)',
  },
  '.cm-button, .cm-button:active, .cm-textfield': {
    color: 'var(--ink)',
    background: 'var(--sheet)',
    borderColor: 'var(--dim)',
    fontSize: '12px',
  },
  '.cm-panel button[name=close]': { color: 'var(--ink)' },
  '.cm-searchMatch': { background: 'var(--lit)' },
  '.cm-specialChar': { color: 'var(--error)' },
  '.cm-lintRange-error': { backgroundImage: 'none', textDecoration: 'underline wavy var(--error)' },
  '.cm-lint-marker-error': {
    content: 'normal',
    borderRadius: '50%',
    background: 'var(--error)',
    scale: '0.7',
  },
});

/** Browsers do not reliably say where `JSON.parse` failed. */
function findErrorNode(state: EditorState): number | null {
  const cursor = ensureSyntaxTree(state, state.doc.length, parseMsMax)?.cursor();
  if (cursor === undefined) return null;
  do if (cursor.type.isError) return cursor.from;
  while (cursor.next());
  return null;
}

/** Chromium would give the new text a `style` attribute, which the content security policy forbids. */
function replaceSelection({ data, inputType }: InputEvent, view: EditorView): boolean {
  if (inputType !== 'insertText' || data === null || view.state.selection.main.empty) return false;
  view.dispatch(view.state.replaceSelection(data), {
    scrollIntoView: true,
    userEvent: 'input.type',
  });
  return true;
}

type CodeEditorOptions = {
  /** Its lines must end in LF. */
  readonly text: string;
  readonly label: string;
  readonly onChange: (text: string) => void;
};

export class CodeEditor {
  readonly #view: EditorView;
  readonly #language = new Compartment();
  readonly #validity = new Compartment();

  constructor(host: HTMLElement, { text, label, onChange }: CodeEditorOptions) {
    const root = host.attachShadow({ mode: 'open' });
    this.#view = new EditorView({
      root,
      parent: root,
      doc: text,
      extensions: [
        lintGutter(),
        lineNumbers(),
        highlightSpecialChars(),
        history(),
        bracketMatching(),
        search({ top: true }),
        keymap.of(keys),
        syntaxHighlighting(highlighting),
        theme,
        EditorView.domEventHandlers({ beforeinput: replaceSelection }),
        this.#language.of([]),
        this.#validity.of([]),
        EditorView.contentAttributes.of({ id: 'editor', tabindex: '0', 'aria-label': label }),
        EditorView.updateListener.of(({ docChanged, state }) => {
          if (docChanged) onChange(state.doc.toString());
        }),
      ],
    });
  }

  focus(): void {
    this.#view.focus();
  }

  /** Replaces the text in a way that the user can undo. */
  setText(text: string): void {
    this.#view.dispatch({ changes: { from: 0, to: this.#view.state.doc.length, insert: text } });
  }

  /** Highlights the text in the language that the check found, and marks the error. */
  showCheck({ language, error, errorOffset, summary }: SyntaxCheck): void {
    const view = this.#view;
    // An id cannot refer to the summary outside the shadow root.
    const attributes = { 'aria-invalid': String(error !== null), 'aria-description': summary };
    view.dispatch({
      effects: [
        this.#language.reconfigure(language === null ? [] : languages[language]),
        this.#validity.reconfigure(EditorView.contentAttributes.of(attributes)),
      ],
    });
    const { state } = view;
    const offset = error === null ? null : (errorOffset ?? findErrorNode(state));
    if (error === null || offset === null) return view.dispatch(setDiagnostics(state, []));
    const from = Math.min(offset, state.doc.length);
    const to = state.wordAt(from)?.to ?? from;
    view.dispatch(setDiagnostics(state, [{ from, to, severity: 'error', message: error }]));
  }

  destroy(): void {
    this.#view.destroy();
  }
}
