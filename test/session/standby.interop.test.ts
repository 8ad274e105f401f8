import { expect, onTestFinished, test } from 'vitest'
import { startFailoverPair } from '../interop/postgres-failover.ts'
import { clientsOf } from './clients.ts'

function own(server) {
  onTestFinished(() => (server.stop ?? server.close)())
  return server
}

test('a PostgreSQL standby that lacks a logout or a login serves no session until it is promoted', async () => {
  const pair = await startFailoverPair(own, 'synchronous')
  const sessions = await clientsOf(pair.url)()
  const revoked = await sessions.create({ userId: 7 })
  await pair.lag()
  await sessions.destroyAllOf(7)
  const fresh = await sessions.create({ userId: 8 })
  await pair.failOver()

  const refusal = { code: 'SESSION_STORE_UNAVAILABLE', message: expect.stringContaining('during recovery') }
  // The first calls can get a connection to the dead primary.
  for (const call of [
    () => sessions.load(revoked.id),
    () => sessions.load(fresh.id),
    () => sessions.listOf(8),
  ])
    await expect.poll(() => call().catch((error) => error)).toMatchObject(refusal)

  await pair.promote()
  expect([await sessions.load(revoked.id), (await sessions.load(fresh.id)).data]).toEqual([
    undefined,
    { userId: 8 },
  ])
}, 120_000)
