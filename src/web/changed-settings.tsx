// Names the settings in which two versions of a document differ, as the commands do.
import { Component } from 'preact';
import { escapeControls } from '../base/index.ts';
import { compareDocuments, formatOfDocument, outlineDifferences } from '../core/documents/index.ts';

type Bodies = { readonly before: Uint8Array | null; readonly after: Uint8Array | null };
type Props = { readonly path: string; readonly read: () => Bodies | Promise<Bodies> };

/** Shows nothing for another kind of file, or a deletion. It reads the bodies once. */
export class ChangedSettings extends Component<Props, { readonly text: string }> {
  override state = { text: '' };

  override componentDidMount(): void {
    // The diff itself reports a failed read.
    if (formatOfDocument(this.props.path) !== null) this.load().catch(() => {});
  }

  async load(): Promise<void> {
    const { after, before } = await this.props.read();
    const differences = after && (await compareDocuments(this.props.path, before, after));
    if (differences !== null)
      this.setState({ text: escapeControls(outlineDifferences(differences)) });
  }

  render() {
    return this.state.text !== '' && <span class="settings">{this.state.text}</span>;
  }
}
