import { decodeUtf8, escapeControls } from '../../../base/index.ts';
import { maskSecretsInMessage } from '../../../core/secrets/index.ts';
import type { Terminal } from '../terminal.ts';

const layout = '\n\t';

/**
 * Wraps a terminal so that stored text cannot control it. Strings are always escaped. Bytes are file contents, which
 * are escaped only on a TTY: a pipe or file gets them unchanged. Errors quote arguments, so their evident secrets
 * are masked.
 */
export function withEscapedOutput(terminal: Terminal): Terminal {
  const { showProgressLine } = terminal;
  const overrides: Partial<Terminal> = {
    write: (output) => {
      if (typeof output === 'string') return terminal.write(escapeControls(output, layout));
      if (terminal.isOutputTty !== true) return terminal.write(output);
      const text = decodeUtf8(output).replaceAll('\r\n', '\n');
      return terminal.write(escapeControls(text, layout));
    },
    printError: (line) => terminal.printError(escapeControls(maskSecretsInMessage(line), layout)),
    showProgressLine:
      showProgressLine && ((line) => showProgressLine(line && escapeControls(line))),
  };
  return { ...terminal, interrupted: terminal.interrupted, ...overrides };
}
