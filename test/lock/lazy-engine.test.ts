import { describe, expect, it } from 'vitest'
import { LazyEngine } from '../../src/lock/engines/lazy-engine.ts'
import { connect } from '../../src/lock/index.ts'

describe('the driver of a lock engine', () => {
  it.each([
    ['etcd://127.0.0.1?x=1', 'ENGINE_URL_INVALID'],
    ['postgres://127.0.0.1/shop?fenbu_schema=a.b', 'OPTION_INVALID'],
  ])('is not needed for connect() to refuse %s', (url, code) => {
    expect(() => connect(url)).toThrow(expect.objectContaining({ code }))
  })

  it('is loaded once, and is closed after the calls that waited for it', async () => {
    const calls = []
    const engine = new LazyEngine('etcd://127.0.0.1', async () => {
      calls.push('load')
      return { open: async (ttlMs) => calls.push(`open ${ttlMs}`), close: async () => calls.push('close') }
    })

    await Promise.all([engine.open(1_000), engine.open(2_000), engine.close()])

    expect(calls).toEqual(['load', 'open 1000', 'open 2000', 'close'])
  })
})
