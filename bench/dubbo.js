// Unary calls over Triple with Hessian 2, against grpc-js with protobuf, in alternating rounds.
import { table } from './harness/page.js'
import { peers } from './harness/peers.js'
import { median, rounded } from './harness/statistics.js'
import { Pair } from './rpc/pair.js'

export const title = 'Dubbo'

const FULL = { rounds: 7, ms: 1_000, warmUpMs: 3_000 }
const QUICK = { rounds: 1, ms: 200, warmUpMs: 200 }
const IN_FLIGHT = 64
const TEXTS = { 'small object': 'HHKB键盘', 'text of 1 KiB': 'x'.repeat(1024) }

export async function run({ log, quick }) {
  const versions = await peers(['@grpc/grpc-js', '@grpc/proto-loader'], log)
  const pairs = [new Pair('triple'), new Pair('grpc-js')]
  const cases = []
  try {
    for (const pair of pairs) await pair.start()
    for (const [name, text] of Object.entries(TEXTS)) {
      log(name)
      cases.push({ name, ...(await measure(pairs, text, quick ? QUICK : FULL)) })
    }
  } finally {
    for (const pair of pairs) pair.stop()
  }
  return { bench: 'dubbo', versions, inFlight: IN_FLIGHT, cases }
}

async function measure(pairs, text, { rounds, ms, warmUpMs }) {
  const sides = []
  for (const pair of pairs) {
    sides.push({ pair, bytes: await pair.ask({ task: 'check', text }), samples: [] })
    await pair.round({ text, inFlight: IN_FLIGHT, ms: warmUpMs })
  }
  for (let round = 0; round < rounds; round++)
    for (const { pair, samples } of round % 2 ? sides : sides.toReversed())
      samples.push(await pair.round({ text, inFlight: IN_FLIGHT, ms }))
  const [triple, grpc] = sides.map(({ bytes, samples }) => {
    const of = (figure) => [figure, rounded(median(samples.map((sample) => sample[figure])))]
    return { ...bytes, ...Object.fromEntries(['callsPerSecond', 'clientCpuUs', 'serverCpuUs'].map(of)) }
  })
  const [ours, theirs] = sides.map(({ samples }) => samples.map(({ callsPerSecond }) => callsPerSecond))
  return { triple, grpc, ratio: rounded(median(ours.map((calls, at) => calls / theirs[at]))) }
}

export function report({ versions, cases }) {
  const cells = ({ callsPerSecond, clientCpuUs, serverCpuUs, requestBytes, replyBytes }) => [
    callsPerSecond,
    `${clientCpuUs} + ${serverCpuUs}`,
    `${requestBytes} + ${replyBytes}`,
  ]
  const rows = cases.flatMap(({ name, triple, grpc, ratio }) => [
    [name, 'fenbu Triple', ...cells(triple), ratio],
    [name, `grpc-js ${versions['@grpc/grpc-js']}`, ...cells(grpc), 1],
  ])
  const head = [
    'message',
    'stack',
    'calls per second',
    'CPU µs, client + server',
    'bytes, request + reply',
    'this ÷ grpc-js',
  ]
  return (
    `${table(head, rows)}\n\nMethod: each stack's client calls its own echo server in another process, over one connection on ` +
    `loopback, with ${IN_FLIGHT} calls in flight. Both send the same two fields. Triple sends them as a Hessian 2 object, with ` +
    'a deadline and the default governance.'
  )
}
