import { describe, expect, it } from 'vitest'
import { rulesFromCode } from '../../src/governance/index.ts'
import { sleep } from '../../src/platform/base/index.ts'
import { VirtualPair } from './virtual-pair.ts'

const bulkhead = { maxConcurrent: 2 }
const FULL = 'GOVERNANCE_BULKHEAD_FULL'

describe.each(['provider', 'consumer'])('the bulkhead of a %s', (side) => {
  function setUp() {
    const rules = rulesFromCode({ format: 1, rules: [] })
    const pair = new VirtualPair({ unused() {} }, { client: { rules }, governance: { rules } })
    async function* endless() {
      for (;;) yield await sleep(pair.time, 10_000).then(() => 'tick')
    }
    const methods = {
      watch: endless,
      async store(upload) {
        for await (const _ of upload);
      },
      buy: () => sleep(pair.time, 100),
      sell: () => sleep(pair.time, 100),
    }
    pair.providers[0].provide('shop', methods, side === 'provider' ? { bulkhead } : {})
    pair.registry.list('shop', { host: 'far-0', port: 7000 })
    const shop = pair.client.service('shop', { mode: 'failfast', ...(side === 'consumer' && { bulkhead }) })

    const codeOf = (call) =>
      call.then(
        () => 'ok',
        ({ code }) => code,
      )
    const open = {
      stream: (signal) => codeOf(shop.with({ signal }).watch()[Symbol.asyncIterator]().next()),
      upload: (signal) => codeOf(shop.with({ signal }).store(endless())),
    }
    const trade = () => pair.soon(Promise.all([shop.buy(), shop.sell(), shop.buy()].map(codeOf)))
    return { pair, rules, open, trade }
  }

  it('counts the streams and uploads of all methods together', async () => {
    const { pair, open, trade } = setUp()
    open.stream()
    open.upload()
    await pair.pass(100)
    expect(await pair.soon(Promise.all([open.stream(), open.upload()]))).toEqual([FULL, FULL])
    expect(await trade()).toEqual(['ok', 'ok', FULL])
  })

  it.each(['stream', 'upload'])('counts each open %s apart from the other methods', async (kind) => {
    const { pair, rules, open, trade } = setUp()
    const first = new AbortController()
    open[kind](first.signal)
    open[kind]()
    await pair.pass(100)
    expect(await trade()).toEqual(['ok', 'ok', FULL])

    rules.set({ format: 1, rules: [{ service: 'other', timeoutMs: 800 }] })
    expect(await trade()).toEqual(['ok', 'ok', FULL])
    expect(await pair.soon(open[kind]())).toBe(FULL)

    first.abort()
    await pair.pass(100)
    const third = Promise.race([open[kind](), sleep(pair.time, 1_000).then(() => 'open')])
    expect(await pair.soon(third)).toBe('open')
  })
})
