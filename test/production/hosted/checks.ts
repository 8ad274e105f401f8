// The checks that only the day on hosted engines has.
import { readFileSync } from 'node:fs'
import type { Day } from '../day.ts'

/** For each total outage, the modules that must report it, and the words by which they name it. */
const OUTAGE_REPORTS = {
  broker: { outbox: /broker/ },
  database: {
    outbox: /database/,
    transactions: /postgres:.* did not answer/,
    workflows: /runs cannot be claimed or stored/,
  },
}

/** `reports` has the `problems` of each worker, by module. Returns the ones that do not name the outage. */
export function silentReports(engine: keyof typeof OUTAGE_REPORTS, reports): string[] {
  return reports.flatMap((report) =>
    Object.entries(OUTAGE_REPORTS[engine])
      .filter(([module, words]) => !report[module].some((problem) => words.test(problem)))
      .map(([module]) => `${module}.problems does not name the ${engine}: ${JSON.stringify(report[module])}`),
  )
}

/** The executions of the long job, in the order of their starts. One that has not recorded its end lasts as long as its process. */
export function executionsOf({ ticksFile, deployment }: Day) {
  const executions = []
  for (const line of readFileSync(ticksFile, 'utf8').split('\n').slice(0, -1)) {
    const { type, tick, pid, atMs } = JSON.parse(line)
    const endMs = deployment.exitTimes.get(pid) ?? Number.POSITIVE_INFINITY
    if (type === 'start') executions.push({ tick, pid, startMs: atMs, endMs })
    else
      executions.find((each) => each.tick === tick && each.pid === pid && each.endMs === endMs).endMs = atMs
  }
  return executions
}

/** No tick starts again while a live process is executing it. */
export function overlapProblems(day: Day): string[] {
  const executions = executionsOf(day)
  return executions.flatMap(({ tick, pid, startMs }, index) =>
    executions
      .slice(0, index)
      .filter((earlier) => earlier.tick === tick && earlier.endMs > startMs)
      .map((earlier) => `the tick ${tick} ran twice at once, in the processes ${earlier.pid} and ${pid}`),
  )
}

/** Each event of the bulk job has been handled once. */
export async function bulkProblems({ engines, journal }: Day): Promise<string[]> {
  const [{ rows, articles }] = await engines.sql(
    'delivery',
    'select count(*)::int as rows, count(distinct article)::int as articles from prices',
  )
  const isExact = rows === journal.bulkEvents && articles === rows
  return isExact ? [] : [`${journal.bulkEvents} events have left ${rows} prices of ${articles} articles`]
}
