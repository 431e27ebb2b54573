import { Component } from 'preact';
import { scriptsError } from '../load-operations.ts';
import type { ReportView, ReportViewProps } from './report-view.tsx';

let View: typeof ReportView | null = null;

/** Loads the views of the reports, which the tree does not need. Returns false if that fails. */
export async function loadReportView(): Promise<boolean> {
  View ??= (await import('./report-view.tsx').catch(() => null))?.ReportView ?? null;
  return View !== null;
}

/** A `ReportView` that first loads its script. */
export class ReportPage extends Component<ReportViewProps, { readonly hasFailed: boolean }> {
  override state = { hasFailed: false };

  override componentDidMount(): void {
    if (View === null) void loadReportView().then((ok) => this.setState({ hasFailed: !ok }));
  }

  render() {
    if (View !== null) return <View {...this.props} />;
    return (
      <main class="report">
        <p class="blank" role="status">
          {this.state.hasFailed ? scriptsError : 'Loading…'}
        </p>
      </main>
    );
  }
}
