// Puts a survey of the programs that follow a file into the words that `doozer config` uses.
import { escapeControls, limits } from '../../base/index.ts';
import {
  type ConfigProgram,
  type ConfigSurvey,
  describeUnread,
  findObjection,
  formatPrograms,
  listProblems,
  listSurveyFindings,
} from '../../protocol/native/index.ts';

const describe = (programs: readonly ConfigProgram[]): string =>
  escapeControls(formatPrograms(programs));

function toGroup(programs: readonly [ConfigProgram, ...ConfigProgram[]]): ProgramGroup {
  const [first] = programs;
  const { path, revision, verdict } = first;
  const problems = verdict === 'rejects' ? listProblems(first) : [];
  return { label: describe(programs), count: programs.length, path, revision, verdict, problems };
}

/** The groups keep the survey's order, in which rejections come first. */
export function toProgramReport(survey: ConfigSurvey, queriedPath: string): ProgramReport {
  const { programs, unchecked } = survey;
  const programsByState = new Map<string, [ConfigProgram, ...ConfigProgram[]]>();
  for (const program of programs) {
    const { name, path, problem, revision, verdict } = program;
    const key = JSON.stringify([name, path, problem, revision, verdict]);
    if (programsByState.get(key)?.push(program) === undefined) programsByState.set(key, [program]);
  }
  return {
    programs: programs.map((program) => {
      const { id, revision, verdict } = program;
      return { id, label: describe([program]), revision, verdict };
    }),
    groups: [...programsByState.values()].slice(0, limits.webProgramGroups).map(toGroup),
    objection: findObjection(survey),
    findings: listSurveyFindings({ programs, unchecked: [] }),
    unread: describeUnread(survey, queriedPath),
    unchecked: listSurveyFindings({ programs: [], unchecked }),
  };
}

type ProgramState = {
  /** Such as "shop on 10.0.0.1, 10.0.0.2". */
  readonly label: string;
  readonly revision: number;
  readonly verdict: 'accepts' | 'rejects' | 'silent';
};

/** Programs with the same name and response, which follow `path`: the file, or a directory above it. */
export type ProgramGroup = ProgramState & {
  readonly count: number;
  readonly path: string;
  readonly problems: readonly string[];
};

/** The responses of the programs that follow a file. No text has control characters. */
export type ProgramReport = {
  readonly programs: readonly (ProgramState & { readonly id: string })[];
  /** The first `limits.webProgramGroups`. */
  readonly groups: readonly ProgramGroup[];
  /** Why an offer must not be saved, with the details in `findings`. */
  readonly objection: string | null;
  readonly findings: readonly string[];
  /** A line for each setting that no program is known to read. */
  readonly unread: readonly string[];
  /** A line for each node whose programs are unknown. */
  readonly unchecked: readonly string[];
};
