// node client.js STACK PORT: makes calls on its parent's request, and reports the measurements.
import { deepStrictEqual } from 'node:assert'
import { subscribe } from 'node:diagnostics_channel'
import { quantile } from '../harness/statistics.js'

const DURATIONS_MAX = 1 << 20

const sockets = new Set()
for (const name of ['net.client.socket', 'net.server.socket'])
  subscribe(name, ({ socket }) => sockets.add(socket))

const [stack, port] = process.argv.slice(2)
const { dial } = await import(`./stacks/${stack}.js`)
const { call, message = order, answerTo = echoed } = await dial(Number(port))

process.on('message', async ({ task, ...question }) => {
  process.send(await (task === 'check' ? check(question) : run(question)))
})
process.on('disconnect', () => process.exit())
process.send({ ready: true })

function order({ text }) {
  return { item: text, qty: 1 }
}

function echoed(sent) {
  return sent
}

/** The answers must be right before they may be fast. Resolves with the bytes of one call on the wire. */
async function check(question) {
  const calls = 100
  const sent = message(question)
  const once = async () =>
    deepStrictEqual({ ...plain(await call(sent)) }, { ...plain(answerTo(sent, question)) })
  await once()
  const before = transferred()
  for (let i = 0; i < calls; i++) await once()
  const after = transferred()
  return {
    requestBytes: Math.round((after.written - before.written) / calls),
    replyBytes: Math.round((after.read - before.read) / calls),
  }
}

/** Decoders may give objects of a class of theirs. */
function plain(value) {
  return typeof value === 'object' ? value : { value }
}

function transferred() {
  let [written, read] = [0, 0]
  for (const socket of sockets) {
    written += socket.bytesWritten
    read += socket.bytesRead
  }
  return { written, read }
}

/**
 * Keeps `inFlight` awaited calls in flight for `ms`, and until there were `callsMin` calls, but at most for `msMax`.
 */
async function run(question) {
  const { inFlight, ms, callsMin = 0, msMax = ms } = question
  const sent = message(question)
  const durations = new Float64Array(DURATIONS_MAX)
  let calls = 0
  const cpuBefore = process.cpuUsage()
  const startMs = performance.now()
  const caller = async () => {
    let nowMs = performance.now()
    while (nowMs - startMs < ms || (calls < callsMin && nowMs - startMs < msMax)) {
      await call(sent)
      const thenMs = performance.now()
      durations[calls++ % DURATIONS_MAX] = thenMs - nowMs
      nowMs = thenMs
    }
  }
  await Promise.all(Array.from({ length: inFlight }, caller))
  const elapsedMs = performance.now() - startMs
  const cpu = process.cpuUsage(cpuBefore)
  const sorted = durations.subarray(0, Math.min(calls, DURATIONS_MAX)).sort()
  return {
    calls,
    callsPerSecond: (calls / elapsedMs) * 1000,
    p50Us: quantile(sorted, 0.5) * 1000,
    p99Us: quantile(sorted, 0.99) * 1000,
    clientCpuUs: (cpu.user + cpu.system) / calls,
  }
}
