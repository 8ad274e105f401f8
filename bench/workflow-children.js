// A parent with many children on PostgreSQL, in fenbu and in DBOS, and a run without children beside release 0.4.0.
import { buildCommit } from './harness/against.js'
import { Child } from './harness/child.js'
import { ratioCell, table } from './harness/page.js'
import { peers } from './harness/peers.js'
import { median, rounded } from './harness/statistics.js'
import { measureOrders } from './saga/measure.js'
import { startPostgres } from './transaction/postgres.js'

export const title = 'Workflows with children'

const FULL = { sizes: [100, 1_000], rounds: 3, orders: { warmUp: { 16: 1_000 }, rounds: 21, roundMs: 400 } }
const QUICK = { sizes: [2, 20], rounds: 1, orders: { warmUp: { 16: 1 }, rounds: 1, roundMs: 100 } }
const RELEASE_0_4_0 = '89c729c9'
const NAMES = { fenbu: 'fenbu', dbos: 'DBOS' }

export async function run({ log, quick }) {
  const versions = await peers(['pg', '@dbos-inc/dbos-sdk'], log)
  const plan = quick ? QUICK : FULL
  const released = await buildCommit(RELEASE_0_4_0, log)
  const postgres = await startPostgres()
  try {
    const ms = await measureParents(postgres.urlOf('postgres'), plan, log)
    const ways = { fenbu: 'workflowSteps', released: 'baselineWorkflowSteps' }
    const { figures, compare } = await measureOrders(postgres, ways, plan.orders, log, released)
    const twoSteps = compare('released', 16)
    return { bench: 'workflow-children', sizes: plan.sizes, ms, twoSteps, ...figures, versions }
  } finally {
    await postgres.stop()
  }
}

/** By variant: the median time for each size. */
async function measureParents(url, { sizes, rounds }, log) {
  const variants = []
  try {
    for (const way of Object.keys(NAMES)) {
      const worker = new Child(new URL('./workflow/parent.js', import.meta.url), [way, url])
      variants.push({ way, worker, times: sizes.map(() => []) })
      await worker.answer()
      await worker.ask({ children: sizes.at(-1) / 2 })
    }

    for (let round = 1; round <= rounds; round++) {
      log(`round ${round} of ${rounds}`)
      for (const { worker, times } of variants)
        for (const [index, children] of sizes.entries())
          times[index].push((await worker.ask({ children })).ms)
    }
    return Object.fromEntries(
      variants.map(({ way, times }) => [way, times.map((each) => rounded(median(each)))]),
    )
  } finally {
    for (const { worker } of variants) await worker.stop()
  }
}

export function report({ sizes, ms, twoSteps, perSecond: { fenbu, released }, versions }) {
  const head = [
    '',
    ...sizes.map((size) => `${size.toLocaleString('en')} children, ms`),
    'larger ÷ smaller',
    'larger: this ÷ fenbu',
  ]
  const rows = Object.entries(ms).map(([way, [small, large]]) => [
    NAMES[way],
    small,
    large,
    rounded(large / small),
    rounded(large / ms.fenbu[1]),
  ])

  return `${table(head, rows)}

One parent starts its children and collects their results, on one PostgreSQL with fsync on. Each child has one empty step. The parent in DBOS calls
\`startWorkflow\` and then \`getResult\` in a loop, without a queue. Both have their default options. The figures are medians of alternating rounds.

[Two steps without children](#workflows) reach ${fenbu[16]} runs/s, and ${released[16]} in release 0.4.0, a ratio of ${ratioCell(twoSteps)}.

Versions: pg ${versions.pg}, @dbos-inc/dbos-sdk ${versions['@dbos-inc/dbos-sdk']}.`
}
