import { expect, it } from 'vitest'
import { RecentCalls } from '../../../src/rpc/core/index.ts'
import { recentStatistics } from '../../../src/rpc/server/built-in/statistics.ts'
import { failingService, serviceCalls } from '../../../src/tools/inspect/services/index.ts'

const summary = (codes, buckets = [0, 0, 0], sumMicros = 0) => ({ codes, buckets, sumMicros })
const reading = (...instances) => ({
  service: 'booking',
  unread: [],
  reports: instances.map((methods) => ({ boundsMs: [5, 100], services: [{ methods }] })),
})
/** One instance with these result codes, by method. */
const withCodes = (methods) =>
  reading(Object.entries(methods).map(([name, codes]) => ({ name, fiveMinutes: summary(codes) })))

it.each([
  [{ RPC_INTERNAL: 22 }, 'calls-failing'],
  [{ RPC_DEADLINE_EXCEEDED: 3, RPC_OVERLOADED: 3, OK: 5 }, 'calls-failing'],
  [{ TX_ABORTED: 5 }, 'calls-failing'],
  [{ SOLD_OUT: 22 }, 'calls-rejected'],
  [{ RPC_HTTP_EXCEPTION: 22 }, 'calls-rejected'],
  [{ RPC_INPUT_INVALID: 22 }, 'calls-rejected'],
  [{ RPC_INTERNAL: 1 }, undefined],
  [{ RPC_INTERNAL: 50, OK: 50 }, undefined],
  [{ SOLD_OUT: 6 }, undefined],
  [{ SOLD_OUT: 60, OK: 40 }, undefined],
  [{ RPC_CANCELLED: 30, RPC_DRAINING: 30 }, undefined],
])('a method with the results %j is the problem %s', (codes, problem) => {
  expect(failingService(withCodes({ book: codes }))?.code).toBe(problem)
})

it('finds a failing method among many successful calls of another', () => {
  expect(failingService(withCodes({ find: { OK: 5_000 }, book: { RPC_INTERNAL: 20, SOLD_OUT: 2 } }))).toEqual(
    {
      code: 'calls-failing',
      service: 'booking',
      methods: ['book'],
      calls: 22,
      errors: 22,
      codes: [
        { code: 'RPC_INTERNAL', count: 20 },
        { code: 'SOLD_OUT', count: 2 },
      ],
    },
  )
})

it('finds errors that are spread over methods', () => {
  const codes = { RPC_INTERNAL: 2 }
  expect(failingService(withCodes({ a: codes, b: codes, c: codes }))).toMatchObject({
    methods: [],
    errors: 6,
  })
})

it('judges a busy method by its last minute', () => {
  const judge = (fiveMinutes, lastMinute) =>
    failingService(
      reading([{ name: 'book', fiveMinutes: summary(fiveMinutes), lastMinute: summary(lastMinute) }]),
    )?.code
  expect(judge({ OK: 400, RPC_INTERNAL: 100 }, { RPC_INTERNAL: 100 })).toBe('calls-failing')
  expect(judge({ OK: 400, RPC_INTERNAL: 30 }, { OK: 2, RPC_INTERNAL: 8 })).toBe('calls-failing')
  expect(judge({ OK: 100, RPC_INTERNAL: 400 }, { OK: 100 })).toBeUndefined()
  expect(judge({ OK: 1, RPC_INTERNAL: 22 }, { OK: 1 })).toBe('calls-failing')
})

it('sums the instances before it computes the latency', () => {
  const fast = { name: 'book', fiveMinutes: summary({ OK: 98 }, [98, 0, 0], 98_000) }
  const slow = { name: 'book', fiveMinutes: summary({ OK: 2, RPC_OVERLOADED: 7 }, [0, 0, 2], 402_000) }
  expect(serviceCalls(reading([fast], [slow])).methods).toEqual([
    {
      name: 'book',
      calls: 107,
      errors: 7,
      codes: [{ code: 'RPC_OVERLOADED', count: 7 }],
      latency: { meanMs: 5, p50: { boundMs: 5, isAbove: false }, p99: { boundMs: 100, isAbove: true } },
    },
  ])
})

it('reports a method behind open breakers at once, unless an instance still succeeds', () => {
  const instance = (faults) => {
    const recent = new RecentCalls()
    for (let call = 0; call < 300 + faults; call++) recent.add(0, call < 300 ? 'OK' : 'RPC_INTERNAL')
    return recent
  }
  const judge = (nowMs, ...instances) => {
    const provided = (recent) => ({ methods: [{ name: 'book', recent }], unknownMethods: new RecentCalls() })
    return failingService({ reports: instances.map((recent) => recentStatistics([provided(recent)], nowMs)) })
  }
  const broken = instance(20)
  expect(judge(0, broken, instance(5))).toMatchObject({
    code: 'calls-failing',
    methods: ['book'],
    errors: 25,
  })
  expect(judge(0, broken, instance(0))).toBeUndefined()
  expect(judge(0, instance(4))).toBeUndefined()

  expect(judge(90_000, broken)?.code).toBe('calls-failing')
  broken.add(90_000, 'OK')
  expect(judge(90_000, broken)).toBeUndefined()
})
