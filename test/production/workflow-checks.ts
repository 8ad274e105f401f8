// The checks of payments and scheduled reports. Like the others, they use SQL and no code of fenbu.
import type { Day } from './day.ts'
import { TICK_MS } from './releases.ts'

/** An order is paid if and only if its payment was accepted, and is released otherwise. Its one run has ended accordingly. */
export async function paymentProblems({ engines, journal }: Day, orders): Promise<string[]> {
  const problems: string[] = []
  const rows = await engines.sql(
    'orders',
    `select id, version, state, outcome from fenbu_workflow where name = 'payment'`,
  )
  const runs = new Map(rows.map((run) => [run.id, run]))

  for (const { id, status, paymentId, boxed } of orders) {
    const accepted = journal.payments.get(id)
    if (accepted && (status !== 'paid' || paymentId !== accepted))
      problems.push(`the accepted payment of ${id} is not recorded`)
    if (!accepted && status !== 'released') problems.push(`the unpaid order ${id} is not released`)

    // Only the next release packs boxes, and only it starts version 2.
    const run = runs.get(id)
    const found = run ? `version ${run.version}, ${run.state}, ${run.outcome}` : 'missing'
    const expected = `version ${boxed ? 2 : 1}, done, ${accepted ? 'completed' : 'failed'}`
    if (found !== expected) problems.push(`the run of ${id} is ${found} instead of ${expected}`)
    runs.delete(id)
  }
  return [...problems, ...[...runs.keys()].map((id) => `the run ${id} has no order`)]
}

/** Each tick under load has one completed run and one report, and no report lacks its run. */
export async function scheduleProblems({ engines, journal }: Day): Promise<string[]> {
  const problems: string[] = []
  const rows = await engines.sql(
    'orders',
    `select at, outcome, runs.at is not null as "hasRun", count(reports.id)::int as reports
     from (select id::timestamptz as at, outcome from fenbu_workflow where name = 'report') runs
     full join reports using (at) group by 1, 2, 3`,
  )

  const { startMs, endMs } = journal.load
  for (const { at, outcome, hasRun, reports } of rows) {
    const tick = `the tick ${at.toISOString()}`
    if (!hasRun || at % TICK_MS !== 0) problems.push(`${tick} was not scheduled`)
    // The final shutdown may have interrupted a later tick.
    else if (at <= endMs && (outcome !== 'completed' || reports !== 1))
      problems.push(`${tick} has ${reports} reports and the outcome ${outcome}`)
  }

  for (let tickMs = Math.ceil(startMs / TICK_MS) * TICK_MS; tickMs <= endMs; tickMs += TICK_MS) {
    // After an outage, a schedule starts only its latest tick.
    const mayBeMissed = journal.outages.some(
      (outage) => outage.startMs < tickMs + TICK_MS && tickMs + TICK_MS <= outage.endMs,
    )
    if (!mayBeMissed && !rows.some(({ at, hasRun }) => hasRun && at.getTime() === tickMs))
      problems.push(`the tick ${new Date(tickMs).toISOString()} has no run`)
  }
  return problems
}
