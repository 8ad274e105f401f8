// The entries of workflows and schedules in the overview.
import { problem, sourceProblem } from '../overview.ts'
import type { Answers, Problem, RunGroup, ScheduleRow } from '../types.ts'

/** A bad deploy makes thousands of runs stuck. They are one problem, so that they do not hide the others. */
export function runProblems({ items, failure }: Answers<RunGroup>): readonly Problem[] {
  const problems = items.flatMap(({ runs, ...group }) => {
    const cause = { code: `run-${group.attention}`, ...group } as const
    if (runs.length < group.count)
      return problem({ ...cause, error: runs[0]?.problem }, { view: 'workflows' })
    return runs.map(({ id, workflow, database, problem: error }) =>
      problem({ ...cause, count: 1, id, error }, { view: 'run', id, workflow, database }),
    )
  })
  return failure ? [sourceProblem('workflows', failure), ...problems] : problems
}

/** `runProblems` reports a database that does not answer. */
export function scheduleProblems({ items }: Answers<ScheduleRow>): readonly Problem[] {
  return items.flatMap(({ failed }) => {
    if (failed === undefined) return []
    const run = { database: failed.database, workflow: failed.workflow, id: failed.id }
    return problem({ code: 'schedule-failed', ...run, problem: failed.problem }, { view: 'run', ...run })
  })
}
