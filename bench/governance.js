// What it costs to govern one call of an async function, against the bare call and against cockatiel and opossum: a
// breaker alone, and everything that each of them has. Each in a process of its own, rounds interleaved; CPU time.
import { Child } from './harness/child.js'
import { table } from './harness/page.js'
import { peers } from './harness/peers.js'
import { median, rounded, speedRatio } from './harness/statistics.js'

export const title = 'Governance'

/** The policies that each guard applies to a call. */
const GUARDS = {
  bare: 'nothing: the call of the function',
  'fenbu breaker': 'breaker',
  'cockatiel breaker': 'breaker',
  'opossum breaker': 'breaker',
  fenbu:
    'shedding, breaker with slow calls, rate limit, bulkhead, adaptive concurrency, time limit, fallback',
  cockatiel: 'breaker, bulkhead, time limit, fallback',
  opossum: 'breaker, bulkhead, time limit, fallback',
}
const FULL = { rounds: 9, roundMs: 400, warmUpMs: 2_000 }
const QUICK = { rounds: 2, roundMs: 100, warmUpMs: 100 }

export async function run({ log, quick }) {
  const { rounds, roundMs, warmUpMs } = quick ? QUICK : FULL
  const versions = await peers(['cockatiel', 'opossum'], log)
  const program = new URL('./governance/worker.js', import.meta.url)
  const children = new Map(Object.keys(GUARDS).map((name) => [name, new Child(program, [name])]))
  const costs = Object.fromEntries(Object.keys(GUARDS).map((name) => [name, []]))
  try {
    for (const [name, child] of children) {
      await child.answer()
      const { calls } = await child.ask({ ms: warmUpMs })
      log(`${name} is warm after ${calls} calls`)
    }
    for (let round = 1; round <= rounds; round++) {
      for (const [name, child] of children) costs[name].push((await child.ask({ ms: roundMs })).cpuNs)
      log(`round ${round} of ${rounds}`)
    }
  } finally {
    for (const child of children.values()) child.stop()
  }
  const ratio = (ours, other) => rounded(median(costs[ours].map((cost, i) => cost / costs[other][i])))
  return {
    bench: 'governance',
    ratios: {
      bare: ratio('fenbu', 'bare'),
      cockatiel: ratio('fenbu', 'cockatiel'),
      opossum: ratio('fenbu', 'opossum'),
      'cockatiel-breaker': ratio('fenbu breaker', 'cockatiel breaker'),
      'opossum-breaker': ratio('fenbu breaker', 'opossum breaker'),
    },
    cpuNs: Object.fromEntries(Object.entries(costs).map(([name, values]) => [name, rounded(median(values))])),
    versions,
  }
}

export function report({ ratios, cpuNs, versions }) {
  const other = (name) => (name.startsWith('fenbu') ? '' : speedRatio(ratios[name.replace(' ', '-')]))
  const rows = Object.entries(GUARDS).map(([name, does]) => [
    name.split(' ')[0],
    does,
    cpuNs[name],
    other(name),
  ])
  return `${table(['', 'for each call', 'CPU, ns', 'fenbu ÷ this'], rows)}

The table gives the CPU time for each sequential call of an async function that returns at once. Breakers are compared with breakers, and
full policies with full policies. fenbu reads the clock twice for a call, and gives the function a context whose \`signal\` is an own property
that is created on demand. Defining that property takes about a quarter of the time of a call through the breaker.

Versions: ${Object.entries(versions)
    .map(([name, version]) => `${name} ${version}`)
    .join(', ')}.`
}
