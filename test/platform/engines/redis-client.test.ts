import { expect, it } from 'vitest'
import { connect as connectIds } from '../../../src/id/index.ts'
import { connect } from '../../../src/index.ts'
import { connect as connectLocks } from '../../../src/lock/index.ts'

const nodeRedis = { evalSha() {}, duplicate() {}, options: { password: 'secret' } }

it.each([
  ['locks', (redis) => connectLocks({ redis })],
  ['ids', (redis) => connectIds({ redis })],
  ['an application', (redis) => connect({ registry: 'static:order=127.0.0.1:1', lock: { redis } })],
])('%s: a client of the redis package is refused at once, with the alternative', async (_, open) => {
  for (const client of [nodeRedis, { ...nodeRedis, evalsha() {} }, undefined]) {
    const error = await (async () => open(client))().catch((error) => error)
    expect(error).toMatchObject({
      code: 'OPTION_INVALID',
      message: expect.stringMatching(/ioredis client, or .* URL/),
    })
    expect(error.message).not.toContain('secret')
  }
})
