import { Component, createRef, type RefObject } from 'preact';
import type { CodeEditor } from '../on-demand/code-editor.ts';
import type { Draft } from './drafts.ts';
import type { SyntaxCheck } from './syntax.tsx';

type TextFieldProps = {
  readonly draft: Draft;
  readonly check: SyntaxCheck;
  /** Receives the editor once it has loaded. preact passes no component to a `ref`. */
  readonly editor: RefObject<CodeEditor | null>;
  readonly onInput: () => void;
};

type TextFieldState = { readonly status: 'loading' | 'ready' | 'failed' };

/** Loads the code editor for a draft. The editor owns the text, so live updates never touch it. */
export class TextField extends Component<TextFieldProps, TextFieldState> {
  override state: TextFieldState = { status: 'loading' };
  readonly #host = createRef<HTMLDivElement>();

  override componentDidMount(): void {
    void this.#load();
  }

  override componentDidUpdate({ check }: TextFieldProps): void {
    if (check !== this.props.check) this.props.editor.current?.showCheck(this.props.check);
  }

  override componentWillUnmount(): void {
    this.props.editor.current?.destroy();
  }

  async #load(): Promise<void> {
    const module = await import('../on-demand/code-editor.ts').catch(() => null);
    const host = this.#host.current;
    if (host === null) return;
    this.setState({ status: module === null ? 'failed' : 'ready' });
    if (module === null) return;
    const { draft, check, editor, onInput } = this.props;
    const onChange = (text: string) => {
      draft.text = text;
      onInput();
    };
    const label = `Contents of ${draft.path}`;
    editor.current = new module.CodeEditor(host, { text: draft.text, label, onChange });
    editor.current.showCheck(check);
    if (draft.wantsFocus) editor.current.focus();
    draft.wantsFocus = false;
  }

  render() {
    const { status } = this.state;
    // A browser never retries a failed import, so only a reload helps.
    if (status === 'failed')
      return (
        <p class="message bad" role="alert">
          Cannot load the editor, because the node is unreachable or was upgraded. Reload the page;
          this tab keeps any unsaved text.
        </p>
      );
    return (
      <div class="text-field" ref={this.#host}>
        {status === 'loading' && <p class="dim">loading</p>}
      </div>
    );
  }
}
