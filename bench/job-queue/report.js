import { DELAY_MS } from '../distance/environment.js'
import { ratioCell, table } from '../harness/page.js'
import { COMPARISONS, keyOf } from './comparisons.js'
import { PAUSE_MS } from './side.js'
import { CONCURRENCY } from './systems.js'

const AWAY = `${DELAY_MS} ms away`
const NAMES = {
  plain: 'fenbu',
  distant: `fenbu, ${AWAY}`,
  step: 'fenbu, with one step in each job',
  mariadb: 'fenbu on MariaDB',
  workers: 'fenbu, with three workers',
  million: 'fenbu, with a million jobs',
  batching: 'graphile-worker with batching',
  graphile: 'graphile-worker without batching',
  boss: 'pg-boss',
  distantBatching: `graphile-worker with batching, ${AWAY}`,
  distantGraphile: `graphile-worker without batching, ${AWAY}`,
  distantBoss: `pg-boss, ${AWAY}`,
}
const UNITS = {
  executed: 'jobs executed/s',
  stored: 'jobs stored/s',
  latencyMs: 'ms from a start to its job',
}

/** The section of the benchmarks page, which shows the working tree and the peers. */
export function section({ plan, figures, comparisons, versions }) {
  const sides = { ...figures.peers, ...figures.fenbu }
  const count = (number) => number.toLocaleString('en')
  const row = (figure, side, key) => {
    const ratio = key === undefined ? 1 : ratioCell(comparisons.fenbu[key] ?? {})
    return [NAMES[side], sides[side][figure], ratio]
  }
  const beside = (figure, ours) => {
    if (!(ours in sides)) return []
    const others = COMPARISONS.filter(
      ([one, side, other]) => one === figure && side === ours && other in sides,
    )
    return [row(figure, ours), ...others.map((each) => row(figure, each[2], keyOf(...each)))]
  }
  const peerTable = (figure, ...ours) =>
    table(
      ['', UNITS[figure], 'fenbu ÷ this'],
      ours.flatMap((side) => beside(figure, side)),
    )
  const variants = COMPARISONS.filter(([, ours, theirs]) => theirs === 'plain' && ours in sides)
  const variantRows = variants.map((each) => row('executed', each[1], keyOf(...each)))

  return `${peerTable('executed', 'plain', 'distant')}

One process stores a backlog of empty jobs, and then another executes them, ${CONCURRENCY} at a time. The time runs from the first job to the commit that ends the last,
and each job must have run exactly once. Each side has its own database on one PostgreSQL with fsync on, and a proxy adds ${DELAY_MS} ms to each round trip of the distant sides.
A backlog has ${count(plan.jobsMax)} jobs. A side that needs more than ${plan.drainMs / 1_000} s for them gets as many as it executes in that time, and at least ${count(plan.jobsMin)}.
The figures are medians of ${plan.rounds} alternating rounds.

- fenbu has its default options except for \`concurrency\`, and a pool of ten. A job is a workflow without steps, whose result stays in the table.
- graphile-worker has a pool of ${CONCURRENCY + 1}, and deletes a finished job. With batching it has the settings of its performance page: it locks 500 jobs in advance, and
  begins the next job before the end of the last one is committed.
- pg-boss fetches and completes ${CONCURRENCY} jobs with each statement. It has \`burstWhenBatchFull\`, notifications and a pool of ten, and keeps a finished job.

${table(['', UNITS.executed, 'this ÷ plain jobs'], [row('executed', 'plain'), ...variantRows])}

A job needs a step to be retried after an error, and the step costs a third write of its row. Each of the three workers is a process that executes ${CONCURRENCY} jobs at a time, on the same cores as the database.
The option \`--million\` adds one drain of a million jobs, after the rounds.

${peerTable('stored', 'plain', 'distant')}

One call stores the backlog: \`startAll\` in fenbu, \`addJobs\` in graphile-worker, and \`insert\` in pg-boss. fenbu waits for PostgreSQL during most of that time.

${peerTable('latencyMs', 'plain')}

The time runs from the call that stores one job to the beginning of that job in another process. In each round, a newly opened worker gets ${plan.singles} jobs,
${PAUSE_MS.min} to ${PAUSE_MS.max} ms apart, and their median counts.

Versions: pg ${versions.pg}, graphile-worker ${versions['graphile-worker']}, pg-boss ${versions['pg-boss']}. All sides run on Node ${versions.node}, because both peers need Node 22.`
}

/** Each comparison for the baseline and for the working tree, with fenbu's own figure beside the ratio. */
export function baselineTable({ baseline, figures, comparisons }) {
  const rows = COMPARISONS.filter((each) => keyOf(...each) in comparisons.fenbu).map(
    ([figure, ours, theirs]) => {
      const cells = ['baseline', 'fenbu'].flatMap((build) => {
        const sides = { ...figures.peers, ...figures[build] }
        const comparison = comparisons[build][keyOf(figure, ours, theirs)]
        if (comparison === undefined) return ['', '']
        return [`${sides[ours][figure]} and ${sides[theirs][figure]}`, ratioCell(comparison)]
      })
      return [UNITS[figure], NAMES[ours], NAMES[theirs], ...cells]
    },
  )
  const head = [
    'figure',
    'side',
    'compared with',
    baseline,
    'ratio of speeds',
    'working tree',
    'ratio of speeds',
  ]
  return table(head, rows)
}
