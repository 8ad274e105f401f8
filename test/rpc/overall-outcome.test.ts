import { describe, expect, it } from 'vitest'
import { GovernanceRefusal, govern } from '../../src/governance/index.ts'
import { declareOutcome, defineError, FenbuError } from '../../src/rpc/index.ts'
import { callFrom, gate, MemoryRegistry, serve } from './fixture.ts'

const SoldOut = defineError('SHOP_SOLD_OUT', { outcome: 'not-executed' })
const refusal = () => new FenbuError('GOVERNANCE_LIMITED', 'not-executed', 'refused elsewhere')
const retrying = (_call, next) => next().catch(() => next())
const UNKNOWN = { outcome: 'unknown' }

async function providing(buy, { provider = [], client = [], service = {} } = {}) {
  const registry = new MemoryRegistry()
  const server = await serve(registry, { interceptors: provider, onHandlerFailure() {} })
  let runs = 0
  await server.provide('shop', { buy: (...args) => buy(++runs, ...args) })
  return callFrom(registry, { interceptors: client }).service('shop', { errors: [SoldOut], ...service })
}

/** Fails after its effect first, and without one afterwards. */
const brokenThenSoldOut = (run) =>
  Promise.reject(run === 1 ? new Error('broken') : SoldOut('none', { left: 0 }))

describe.each(['client', 'provider'])("a %s's interceptor", (side) => {
  it('that retries makes the outcome unknown, and the error keeps its type and data', async () => {
    const shop = await providing(brokenThenSoldOut, { [side]: [retrying] })
    const error = await shop.buy().catch((error) => error)
    expect([SoldOut.is(error), error.outcome, error.data]).toEqual([true, 'unknown', { left: 0 }])
    await expect(shop.buy()).rejects.toMatchObject({ code: 'SHOP_SOLD_OUT', outcome: 'not-executed' })
  })

  it('cannot report not-executed by the type of its error once the handler has run', async () => {
    const refusing = (_call, next) => next().then(() => Promise.reject(SoldOut('too late')))
    const shop = await providing(() => 'ordered', { [side]: [refusing] })
    await expect(shop.buy()).rejects.toMatchObject({ code: 'SHOP_SOLD_OUT', ...UNKNOWN })
  })

  it('cannot declare it for the earlier attempt of an outer interceptor', async () => {
    let entries = 0
    const limiting = (_call, next) =>
      ++entries === 1 ? next() : Promise.reject(declareOutcome(refusal(), 'not-executed'))
    const shop = await providing(brokenThenSoldOut, { [side]: [retrying, limiting] })
    await expect(shop.buy()).rejects.toMatchObject({ code: 'GOVERNANCE_LIMITED', ...UNKNOWN })
  })

  it('cannot start the handler after the call has failed as not-executed', async () => {
    const late = gate()
    const givingUp = (_call, next) => {
      late.open(next)
      throw SoldOut('gave up')
    }
    const shop = await providing(() => 'ordered', { [side]: [givingUp] })
    await expect(shop.buy()).rejects.toMatchObject({ outcome: 'not-executed' })
    await expect(late.opened.then((next) => next())).rejects.toMatchObject({ code: 'RPC_CANCELLED' })
  })
})

describe('a call that may have run does not take the outcome not-executed from', () => {
  it('its fallback', async () => {
    const fallback = { type: 'call', call: () => Promise.reject(refusal()) }
    const shop = await providing(brokenThenSoldOut, { service: { fallback } })
    await expect(shop.buy()).rejects.toMatchObject({ code: 'GOVERNANCE_LIMITED', ...UNKNOWN })
  })

  it('its upload', async () => {
    async function* rows() {
      yield await Promise.reject(refusal())
    }
    const shop = await providing((_run, upload) => upload.next())
    await expect(shop.buy(rows())).rejects.toMatchObject({ code: 'GOVERNANCE_LIMITED', ...UNKNOWN })
  })

  it('the reason of its signal', async () => {
    const [abort, end] = [new AbortController(), gate()]
    const shop = await providing(() => {
      abort.abort(refusal())
      return end.opened
    })
    await expect(shop.with({ signal: abort.signal }).buy()).rejects.toMatchObject(UNKNOWN)
    end.open()
  })
})

describe('a guard whose function may have run', () => {
  const broken = new Error('connection reset')
  const retry = { delayMs: 1, when: () => true }

  it("reports a refused retry as unknown, with the function's error as its cause", async () => {
    const guard = govern({ retry, limit: { type: 'sliding-window', permits: 1, windowMs: 60_000 } })
    const error = await guard.run(() => Promise.reject(broken)).catch((error) => error)
    expect(error).toMatchObject({ code: 'GOVERNANCE_LIMITED', ...UNKNOWN, cause: broken })
    expect(error).not.toBeInstanceOf(GovernanceRefusal)
    await expect(guard.run(() => {})).rejects.toBeInstanceOf(GovernanceRefusal)
  })

  it('corrects the error of a later attempt, also for its fallback, and that of the fallback', async () => {
    const seen = []
    const call = (error) => {
      seen.push(SoldOut.is(error), error.outcome)
      throw refusal()
    }
    const guard = govern({ retry, fallback: { type: 'call', call } })
    await expect(guard.run(({ attempt }) => brokenThenSoldOut(attempt))).rejects.toMatchObject(UNKNOWN)
    expect(seen).toEqual([true, 'unknown'])
  })
})
