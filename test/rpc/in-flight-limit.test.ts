// Calls that wait in the client, because their connection has reached the provider's `maxInFlight`.
import { expect, it } from 'vitest'
import { emittedWarnings } from '../mq/emitted-warnings.ts'
import { VirtualPair } from './virtual-pair.ts'

const never = () => new Promise(() => {})
const LIMIT = "the provider's maxInFlight of 4 calls and open streams"

function setUp({ instances = 1, client = {} } = {}) {
  const warnings = emittedWarnings()
  const methods = {
    async *watch() {
      yield 'open'
      await never()
    },
    upload: never,
    hang: never,
    status: () => 'paid',
  }
  const pair = new VirtualPair(Array(instances).fill(methods), { limits: { maxInFlight: 4 }, client })
  const service = pair.client.service('s', { loadBalance: 'round-robin', breaker: false })

  async function open(count) {
    const streams = Array.from({ length: count }, () => service.watch()[Symbol.asyncIterator]())
    await pair.soon(Promise.all(streams.map((stream) => stream.next())))
    return streams
  }
  return {
    pair,
    service,
    open,
    failureOf: (method, timeoutMs) =>
      service
        .with({ timeoutMs })
        [method]()
        .catch((error) => error),
    warned: () => warnings.filter(({ type }) => type === 'FenbuStreams').map(({ problem }) => problem),
  }
}

it('names maxInFlight in the timeout of a call, and the open streams in one warning', async () => {
  const { pair, service, open, failureOf, warned } = setUp()
  const streams = await open(3)
  service.upload({ [Symbol.asyncIterator]: () => ({ next: never }) }).catch(() => {})
  await pair.pass(2_000)
  expect(warned()).toEqual([])

  for (let calls = 0; calls < 3; calls++) {
    const error = await pair.soon(failureOf('status', 200))
    expect(error).toMatchObject({ code: 'RPC_DEADLINE_EXCEEDED', outcome: 'not-executed' })
    expect(error.message).toMatch(/the call waited 2\d\d ms because the connection to far-0:7000 had reached/)
    expect(error.message).toContain(LIMIT)
    expect(warned()).toEqual([
      expect.stringMatching(/4 of the 4 .* maxInFlight .*3 of s.watch, 1 of s.upload/),
    ])
  }

  await streams[0].return()
  expect(await pair.soon(service.status())).toBe('paid')
})

it('warns while a call is still waiting, and names the wait if the call then runs out of time', async () => {
  const { pair, open, failureOf, warned } = setUp()
  const streams = await open(4)
  const failure = failureOf('hang', 5_000)
  await pair.pass(2_000)
  expect(warned()).toHaveLength(1)

  await streams[0].return()
  expect(await pair.soon(failure)).toMatchObject({
    outcome: 'unknown',
    message: expect.stringMatching(/the call waited 2000 ms .* maxInFlight/),
  })
})

it('names maxInFlight only for the calls that waited for it, and does not warn without streams', async () => {
  const { pair, failureOf, warned } = setUp()

  // All five are queued before there is a connection.
  const errors = await pair.soon(Promise.all([300, 300, 300, 300, 200].map((ms) => failureOf('hang', ms))))
  expect(errors.map(({ message }) => message.includes(LIMIT))).toEqual([false, false, false, false, true])
  expect(warned()).toEqual([])
})

it('names maxInFlight when the queue is full', async () => {
  const { pair, open, failureOf, warned } = setUp({ client: { maxQueued: 4 } })
  await open(4)
  for (let calls = 0; calls < 4; calls++) failureOf('status', 5_000)
  expect(await pair.soon(failureOf('status', 5_000))).toMatchObject({
    code: 'RPC_QUEUE_FULL',
    message: expect.stringContaining(LIMIT),
  })
  expect(warned()).toHaveLength(1)
})

it('names maxInFlight after a call has waited at several instances', async () => {
  const { pair, open, failureOf } = setUp({ instances: 2 })
  await open(8)
  expect((await pair.soon(failureOf('status', 3_000))).message).toContain(LIMIT)
  expect(pair.traces.at(-1).attempts.length).toBeGreaterThan(1)
})
