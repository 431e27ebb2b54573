import { shareErrorClass } from '../../base/index.ts';
import {
  type ConfigProgram,
  type ConfigSurvey,
  findObjection,
  listProblems,
  listSurveyFindings,
} from '../../protocol/native/index.ts';
import type { Objection, SettingIssue } from './doubts.ts';

const codeByDoubt: Partial<Record<Objection['doubt'], RejectedConfigError['code']>> = {
  rejected: 'ERR_CONFIG_REJECTED',
  silent: 'ERR_CONFIG_SILENT',
  'new-name': 'ERR_CONFIG_NEW_NAME',
};
const optionByDoubt: Partial<Record<Objection['doubt'], string>> = {
  rejected: "allow: ['rejected']",
  silent: 'ignoreSilent: true',
  'new-name': 'new: true',
};

/** A program reports an issue as `NAME: MESSAGE`, with a name from `formatSettingName`, or as the message alone. */
const namedIssue = /^((?:[\p{L}\p{N}_$/@:.-]|\[(?:\d+|"(?:[^"\\]|\\.)*")\])+): (.*)$/u;

function toIssue(line: string): SettingIssue {
  const [, path = '', message = line] = namedIssue.exec(line) ?? [];
  return { path, message };
}

/** A document that `applyConfig` has not written. */
export class RejectedConfigError extends Error {
  override readonly name = 'RejectedConfigError';
  /**
   * `REJECTED`: a program rejects the document. `SILENT`: one has not responded. `NEW_NAME`: the path or a new setting
   * seems misspelt. `CHECK`: the option `check` has returned `false`.
   */
  readonly code:
    | 'ERR_CONFIG_REJECTED'
    | 'ERR_CONFIG_SILENT'
    | 'ERR_CONFIG_NEW_NAME'
    | 'ERR_CONFIG_CHECK';
  /** The distinct issues of all programs, or the misspelt settings. */
  readonly issues: readonly SettingIssue[];
  /** The programs that have not accepted it. One that has not responded has no `issues`. */
  readonly programs: readonly (ConfigProgram & { readonly issues: readonly string[] })[];

  constructor(path: string, survey: ConfigSurvey, objection?: Objection) {
    const reason = objection?.reason ?? findObjection(survey) ?? 'the check has refused it';
    const lines = [`${path} was not written: ${reason}`, ...listSurveyFindings(survey)];
    if (objection) lines.push(`to write it anyway, pass { ${optionByDoubt[objection.doubt]} }`);
    super(lines.join('\n  '));
    this.code = (objection && codeByDoubt[objection.doubt]) ?? 'ERR_CONFIG_CHECK';
    this.programs = survey.programs
      .filter(({ verdict }) => verdict !== 'accepts')
      .map((one) => ({ ...one, issues: one.verdict === 'rejects' ? listProblems(one) : [] }));
    const reported = new Set(this.programs.flatMap(({ issues }) => issues));
    this.issues =
      objection?.doubt === 'new-name'
        ? (objection.issues ?? [{ path: '', message: reason }])
        : Array.from(reported, toIssue);
  }
}
shareErrorClass(RejectedConfigError, 'RejectedConfigError');
