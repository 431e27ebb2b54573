// Puts a survey of the programs that follow a file into the words that `doozer config` uses.
import { escapeControls, limits } from '../../../base/index.ts';
import {
  type ConfigProgram,
  type ConfigSurvey,
  describeUnread,
  findObjection,
  formatPrograms,
  listProblems,
  listSurveyFindings,
} from '../../../protocol/native/index.ts';
import type { ProgramGroup, ProgramReport } from './route-types.ts';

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
