// Calls over fenbu RPC, everything on, plain and over TLS, against other stacks and against raw TCP frames of the same
// size whose bytes mean nothing. Each stack has a client and a server in processes of their own; all of them are
// warmed up, then rounds are interleaved.
import { peers } from './harness/peers.js'
import { compareRates, median, rounded } from './harness/statistics.js'
import { CASES, STACKS } from './rpc/cases.js'
import { Pair } from './rpc/pair.js'

export { report } from './rpc/report.js'

export const title = 'RPC'

const FULL = { rounds: 9, roundMs: 600, warmUp: { ms: 1_000, callsMin: 20_000, msMax: 4_500 } }
const QUICK = { rounds: 2, roundMs: 100, warmUp: { ms: 100, callsMin: 1_000, msMax: 300 } }

export const help = `--only NAMES   some stacks, such as raw,fenbu: ${Object.keys(STACKS).join(', ')}`

export async function run({ log, quick, only = Object.keys(STACKS) }) {
  const unknown = only.find((name) => !(name in STACKS))
  if (unknown !== undefined)
    throw new Error(`no stack ${unknown}; there are ${Object.keys(STACKS).join(', ')}`)
  const names = Object.keys(STACKS).filter((name) => name === 'fenbu' || only.includes(name))
  const versions = await peers(
    names.flatMap((name) => STACKS[name].packages),
    log,
  )
  const pairs = names.map((name) => new Pair(name))
  try {
    for (const pair of pairs) await pair.start()
    const cases = {}
    for (const [name, one] of Object.entries(CASES)) {
      cases[name] = await compare(pairs, one, quick ? QUICK : FULL, log)
      log(`${one.label}: ${summary(cases[name])}`)
    }
    return { bench: 'rpc', ratios: ratios(cases), cases, versions }
  } finally {
    for (const pair of pairs) pair.stop()
  }
}

/** Figures of every stack in one case, by name. */
async function compare(pairs, one, { rounds, roundMs, warmUp }, log) {
  // Raw frames are made as long as these.
  const wire = await pairs.find(({ name }) => name === 'fenbu').ask({ task: 'check', ...one })
  const question = { ...one, ...wire }
  const bytes = {}
  for (const pair of pairs) bytes[pair.name] = await pair.ask({ task: 'check', ...question })
  for (const pair of pairs) {
    const { calls } = await pair.round({ ...question, ...warmUp })
    log(`${one.label}: ${pair.name} is warm after ${calls} calls`)
  }
  const results = Object.fromEntries(pairs.map(({ name }) => [name, []]))
  for (let i = 0; i < rounds; i++) {
    // Rotates the order of the stacks from round to round.
    for (const pair of rotated(pairs, i))
      results[pair.name].push(await pair.round({ ...question, ms: roundMs }))
    log(`${one.label}: round ${i + 1} of ${rounds}`)
  }
  return Object.fromEntries(
    pairs.map(({ name }) => [name, { ...figures(results[name], results.fenbu), ...bytesOf(bytes[name]) }]),
  )
}

function rotated(list, by) {
  const at = by % list.length
  return [...list.slice(at), ...list.slice(0, at)]
}

/** Medians; `ours` are those of fenbu in the same rounds. */
function figures(results, ours) {
  const of = (field) => rounded(median(results.map((result) => result[field])))
  const compared = (field) =>
    compareRates(
      ours.map((round) => round[field]),
      results.map((round) => round[field]),
    )
  const ratio = (field) => compared(field).ratio
  return {
    callsPerSecond: of('callsPerSecond'),
    p50Us: of('p50Us'),
    p99Us: of('p99Us'),
    cpuUs: of('cpuUs'),
    clientCpuUs: of('clientCpuUs'),
    serverCpuUs: of('serverCpuUs'),
    throughput: compared('callsPerSecond'),
    fenbuRatio: { callsPerSecond: ratio('callsPerSecond'), p50Us: ratio('p50Us'), cpuUs: ratio('cpuUs') },
  }
}

/** Nothing is counted below TLS. */
function bytesOf({ requestBytes, replyBytes }) {
  return replyBytes === 0 ? {} : { requestBytes, replyBytes }
}

/** fenbu divided by each other stack, for a small object. `tls` is TLS divided by plain TCP; `latency` is the p50 against raw frames. */
function ratios({ small64, small1 }) {
  const of = (name) => small64[name]?.fenbuRatio.callsPerSecond
  return Object.fromEntries(
    ['raw', 'grpc-js', 'moleculer', 'nestjs', 'http', 'tls', 'latency']
      .map((name) => {
        if (name === 'tls') return [name, small64.tls && rounded(1 / of('tls'))]
        return [name, name === 'latency' ? small1.raw?.fenbuRatio.p50Us : of(name)]
      })
      .filter(([, value]) => value !== undefined),
  )
}

function summary(figures) {
  return Object.entries(figures)
    .map(([name, { callsPerSecond, p50Us }]) => `${name} ${callsPerSecond}/s (p50 ${p50Us} µs)`)
    .join(', ')
}
