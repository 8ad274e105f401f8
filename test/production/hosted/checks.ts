// The checks that only the day on hosted engines has.
import { readFileSync } from 'node:fs'
import type { Day } from '../day.ts'
import { waitFor } from '../wait-for.ts'

/** The fewest events of a backlog that must be handled within the timeout of one wait. */
const PROGRESS_EVENTS = 2_000

/** For each total outage, the modules that must report it, and the words by which they name it. */
const OUTAGE_REPORTS = {
  broker: { outbox: /broker|amqp/i },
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

/** Each event of the bulk job has been handled. */
export async function bulkProblems(day: Day): Promise<string[]> {
  const left = await bulkEventsLeft(day)
  return left === 0 ? [] : [`${left} events of the bulk job have not been handled`]
}

/** The backlog drains during the later events. A busy machine needs minutes for it, so only a lack of progress is a failure. */
export async function waitForBulkEvents(day: Day): Promise<void> {
  for (let left = await bulkEventsLeft(day); left > 0; left = await bulkEventsLeft(day)) {
    const goal = Math.max(0, left - PROGRESS_EVENTS)
    await waitFor(
      `progress with ${left} events of the bulk job`,
      async () => (await bulkEventsLeft(day)) <= goal,
    )
  }
}

async function bulkEventsLeft({ engines, journal }: Day): Promise<number> {
  const [{ count }] = await engines.sql('delivery', 'select count(*)::int from prices')
  return journal.bulkEvents - count
}
