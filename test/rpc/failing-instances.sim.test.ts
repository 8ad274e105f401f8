import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { globSync } from '../../scripts/glob.js'
import { OVERLOADED_CODES, UNAVAILABLE_CODES } from '../../src/rpc/client/call/error-evidence.ts'
import { defineError, FenbuError } from '../../src/rpc/index.ts'
import { VirtualPair } from './virtual-pair.ts'

const CALLS = 60

/** Calls three instances, of which the last fails at once. Returns the number of failed calls. */
async function failures(error, options = { loadBalance: 'round-robin' }) {
  const healthy = { buy: () => new Promise((done) => pair.time.after(10, done)) }
  const pair = new VirtualPair([healthy, healthy, { buy: () => Promise.reject(error) }])
  const shop = pair.client.service('s', options)
  let failed = 0
  for (let call = 0; call < CALLS; call++) await pair.soon(shop.buy().catch(() => failed++))
  return failed
}

const passedOn = (code) => new FenbuError(code, 'not-executed', 'from a dependency')

it.each(['RPC_UNREACHABLE', 'RPC_DEADLINE_EXCEEDED', 'DAL_UNAVAILABLE', 'GOVERNANCE_BREAKER_OPEN'])(
  'an instance that passes on %s is ejected, and no fallback replaces its error',
  async (code) => {
    expect(
      await failures(passedOn(code), { loadBalance: 'round-robin', fallback: { type: 'value', value: 0 } }),
    ).toBe(5)
  },
)

it.each([
  ['a declared error', defineError('SHOP_UNAVAILABLE')('sold out')],
  ['a conflict', passedOn('TX_CONFLICT')],
  ["a caller's mistake", passedOn('DAL_UNIQUE_VIOLATION')],
  ['a rate limit', passedOn('GOVERNANCE_LIMITED')],
  ['an overloaded dependency', passedOn('GOVERNANCE_BULKHEAD_FULL')],
])('an instance is not ejected for %s', async (_what, error) => {
  expect(await failures(error)).toBe(CALLS / 3)
})

it('an instance with an overloaded dependency does not attract calls by failing fast', async () => {
  expect(await failures(passedOn('GOVERNANCE_BULKHEAD_FULL'), {})).toBeLessThan(CALLS / 10)
})

it('an instance with an unavailable dependency does not win against a parallel attempt', async () => {
  const healthy = { buy: () => new Promise((done) => pair.time.after(100, () => done('bought'))) }
  const pair = new VirtualPair([healthy, { buy: () => Promise.reject(passedOn('DAL_UNAVAILABLE')) }])
  const shop = pair.client.service('s', {
    hedge: { delayMs: 20 },
    idempotent: ['buy'],
    loadBalance: 'round-robin',
  })
  expect(await pair.soon(shop.buy())).toBe('bought')
  expect(pair.traces[0].attempts.map(({ result }) => result)).toEqual(['ok', 'DAL_UNAVAILABLE'])
})

it('a dependency that all instances lack for most calls opens no breaker', async () => {
  const shop = { buy: (shard) => (shard === 0 ? 'bought' : Promise.reject(passedOn('DAL_UNAVAILABLE'))) }
  const pair = new VirtualPair([shop, shop])
  const proxy = pair.client.service('s')
  const results = new Set()
  for (let call = 0; call < 2 * CALLS; call++)
    results.add(`${call % 4}: ${await pair.soon(proxy.buy(call % 4).catch(({ code }) => code))}`)
  expect([...results]).toEqual([
    '0: bought',
    '1: DAL_UNAVAILABLE',
    '2: DAL_UNAVAILABLE',
    '3: DAL_UNAVAILABLE',
  ])
})

it('instances with an unavailable dependency get few calls, also if they are too many to eject', async () => {
  const healthy = { buy: () => new Promise((done) => pair.time.after(10, done)) }
  const broken = { buy: () => Promise.reject(passedOn('DAL_UNAVAILABLE')) }
  const pair = new VirtualPair([healthy, healthy, healthy, broken, broken])
  const shop = pair.client.service('s')
  let failed = 0
  for (let call = 0; call < 2 * CALLS; call++) await pair.soon(shop.buy().catch(() => failed++))
  expect(failed).toBeLessThan(CALLS / 3)
})

it.each(['DAL_UNAVAILABLE', 'RPC_OVERLOADED'])(
  'a sticky proxy stays with an instance that passes on %s',
  async (code) => {
    const called = new Set()
    const shop = (name) => ({
      buy() {
        called.add(name)
        throw passedOn(code)
      },
    })
    const pair = new VirtualPair([shop('a'), shop('b')])
    const proxy = pair.client.service('s', { loadBalance: 'round-robin' }).with({ sticky: true })
    for (let call = 0; call < 4; call++) await expect(pair.soon(proxy.buy())).rejects.toMatchObject({ code })
    expect(called.size).toBe(1)
  },
)

it('the codes that count against an instance exist', () => {
  const tables = globSync('src', (path) => /errors?\.ts$/.test(path)).map((path) =>
    readFileSync(path, 'utf8'),
  )
  const codes = [...UNAVAILABLE_CODES, ...OVERLOADED_CODES]
  expect(codes.filter((code) => !tables.some((table) => table.includes(`${code}: {`)))).toEqual([])
})
