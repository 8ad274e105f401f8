import { describe, expect, it } from 'vitest'
import { govern } from '../../../src/governance/index.ts'
import { OverloadWarning } from '../../../src/platform/telemetry/index.ts'
import { createRpcClientIn } from '../../../src/rpc/client/index.ts'
import { FakeWorld } from '../../governance/fake-world.ts'
import { emittedWarnings } from '../../mq/emitted-warnings.ts'
import { virtualWorld } from '../../rpc/simulation/virtual-world.ts'
import { VirtualPair } from '../../rpc/virtual-pair.ts'

function overloadWarnings() {
  const warnings = emittedWarnings()
  return () => warnings.filter(({ type }) => type === 'FenbuOverload').map(({ problem }) => problem)
}

const matching = (...patterns) => patterns.map((pattern) => expect.stringMatching(pattern))
const ignore = () => {}

describe('the overload warning', () => {
  // Each row gives the calls of a second: `T` times out, and `.` ends in time.
  it.each([
    ['lasting timeouts', () => 'T', [10, 320]],
    ['a majority of timeouts', () => 'TT.', [10, 320]],
    ['timeouts after many good calls', (second) => (second < 100 ? '.'.repeat(100) : 'T'), [110]],
    ['timeouts between the pauses of a breaker', (second) => (second % 30 ? '' : 'TTT'), [90]],
    ['half of the calls', () => 'T.', []],
    ['nine seconds of timeouts', (second) => (second <= 9 ? 'TTT' : '.'), []],
    ['one pause and a stray timeout', (second) => ({ 0: 'T'.repeat(500), 15: 'T' })[second] ?? '.', []],
    ['rare calls that time out', (second) => (second % 70 ? '' : 'T'), []],
  ])('is given at the expected seconds for %s', (calls, callsOf, expected) => {
    const warnings = overloadWarnings()
    const warning = new OverloadWarning((second) => ({ calls, advice: `Second ${second}.` }))
    for (let second = 0; second < 400; second++) {
      for (const call of callsOf(second)) {
        if (call === 'T') warning.timedOut(second * 1_000, second)
        else warning.endedInTime()
      }
    }
    expect(warnings()).toEqual(expected.map((second) => expect.stringContaining(`Second ${second}.`)))
  })
})

describe('an RPC service', () => {
  /** Calls a service five times a second. Its handler holds the only connection of a pool for 400 ms. */
  async function loaded({ server, provider, consumer, foreign, call = (job) => job.run() }) {
    const warnings = overloadWarnings()
    const pair = new VirtualPair({ ping() {} }, { governance: server })
    const { time, network, registry } = pair
    let pool = Promise.resolve()
    const run = () => (pool = pool.then(() => new Promise((resolve) => time.after(400, resolve))))
    pair.providers[0].provide('job', { run, ping() {}, hang: () => new Promise(ignore) }, provider)
    registry.list('job', { host: 'far-0', port: 7000 })

    const client = createRpcClientIn(virtualWorld(time, network, 'client'), { registry }, foreign)
    const job = client.service('job', consumer)
    for (let i = 0; i < 100; i++) {
      call(job, i, time).catch(ignore)
      await pair.pass(200)
    }
    return warnings()
  }

  const abortedAfter = (delayMs) => (job, _, time) => {
    const controller = new AbortController()
    time.after(delayMs, () => controller.abort())
    return job.with({ signal: controller.signal }).hang()
  }
  const queued = { maxConcurrent: 3, maxQueued: 50 }
  const unlimited = { adaptive: false }
  const large = { bulkhead: { maxConcurrent: 100 } }

  it.each([
    ['the defaults', {}, []],
    [
      'no adaptive limit',
      { server: unlimited },
      [/provider of job .* run\).* set bulkhead: { maxConcurrent }/],
    ],
    ['a bulkhead that is too large', { provider: large }, [/lower bulkhead.maxConcurrent \(now 100\)/]],
    ['a queue', { provider: { bulkhead: queued } }, [/lower bulkhead.maxWaitMs \(now 1000\) .*maxQueued/]],
    ['a bulkhead that fits', { provider: { bulkhead: { maxConcurrent: 1 } } }, []],
    [
      'callers that cancel at their deadline',
      { server: unlimited, call: abortedAfter(990) },
      [/set bulkhead/],
    ],
    ['callers that cancel early', { consumer: large, call: abortedAfter(100) }, []],
    ['a minority of timeouts', { consumer: large, call: (job, i) => (i % 4 ? job.ping() : job.hang()) }, []],
  ])('gives the right advice, or none, with %s', async (_, options, expected) => {
    expect(await loaded(options)).toEqual(matching(...expected))
  })

  it('warns in a consumer that has a bulkhead', async () => {
    expect(await loaded({ server: unlimited, consumer: { bulkhead: queued } })).toContainEqual(
      expect.stringMatching(/consumer of job .* lower bulkhead.maxWaitMs \(now 1000\)/),
    )
  })

  it('warns in the consumer of another protocol, whose provider cannot', async () => {
    const connect = (_, events) => {
      queueMicrotask(() => events.ready())
      const ping = () => queueMicrotask(() => events.received())
      return { isFull: false, send: () => ignore, ping, close: ignore }
    }
    const foreign = { encode: () => new Uint8Array(), connect }
    expect(await loaded({ foreign })).toEqual(matching(/consumer of job .* set bulkhead/))
  })
})

it.each([
  ['warns if most', 1, [/^11 of 11 calls of the guard "rates" .* lower bulkhead.maxWaitMs \(now 900\)/]],
  ['is silent if few', 3, []],
])('a guard with a bulkhead %s of its calls time out', async (_, every, expected) => {
  const warnings = overloadWarnings()
  const world = new FakeWorld()
  const bulkhead = { maxConcurrent: 50, maxQueued: 5, maxWaitMs: 900 }
  const guard = govern({ name: 'rates', timeoutMs: 1_000, bulkhead }, world)
  for (let i = 0; i < 20; i++) {
    guard.run(() => i % every || new Promise(ignore)).catch(ignore)
    await world.passed(0)
    await world.passed(1_000)
  }
  expect(warnings()).toEqual(matching(...expected))
})
