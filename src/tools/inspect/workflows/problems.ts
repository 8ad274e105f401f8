// The entries of workflows and schedules in the overview.
import { problem, sourceProblem } from '../overview.ts'
import type { Answers, Problem, RunGroup, ScheduleRow, StalledRuns } from '../types.ts'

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

export function stallProblems({ items, failure }: Answers<StalledRuns>): readonly Problem[] {
  const problems = items.map((group) =>
    problem(
      { code: 'runs-stalled', ...group },
      { view: 'runs', workflow: group.workflow, state: group.limit },
    ),
  )
  return failure ? [sourceProblem('workflows', failure), ...problems] : problems
}

export function scheduleProblems({ items, failure }: Answers<ScheduleRow>): readonly Problem[] {
  const problems = failure ? [sourceProblem('workflows', failure)] : []
  for (const { latest, failed, nextMs, isMissed, blockedBy } of items) {
    const schedule = { database: latest.database, workflow: latest.workflow }
    if (isMissed && nextMs !== undefined)
      problems.push(problem({ code: 'schedule-missed', ...schedule, dueMs: nextMs }, { view: 'schedules' }))
    if (blockedBy !== undefined) {
      const run = { ...schedule, id: blockedBy }
      problems.push(problem({ code: 'schedule-blocked', ...run }, { view: 'run', ...run }))
    }
    if (failed !== undefined) {
      const run = { ...schedule, id: failed.id }
      problems.push(
        problem({ code: 'schedule-failed', ...run, problem: failed.problem }, { view: 'run', ...run }),
      )
    }
  }
  return problems
}
