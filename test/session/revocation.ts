import { randomUUID } from 'node:crypto'
import { describe, expect, onTestFinished, test } from 'vitest'
import { openBackend } from '../../src/session/backends/open-backend.ts'
import { resolveSessionsOptions } from '../../src/session/options.ts'
import { Sessions } from '../../src/session/sessions.ts'
import { clientsOf, warnings } from './clients.ts'

export const REVOCATIONS = [
  ['destroyAllOf', (sessions, user) => sessions.destroyAllOf(user)],
  ['destroyByHandle', (sessions, user, id) => sessions.destroyByHandle(user, sessions.handleOf(id))],
]

/** Returns a function that creates clients, each with a function that wraps its calls to the store. */
async function interceptedClients(target, given = {}) {
  const options = resolveSessionsOptions({
    namespace: randomUUID(),
    sweepIntervalMs: 0,
    timeoutMs: 60_000,
    ...given,
  })
  const backend = await openBackend(target, options)
  onTestFinished(() => backend.close())
  return (around = (call) => call()) => {
    const wrap = (name) => [name, (...values) => around(() => backend[name](...values))]
    const wrapped = Object.fromEntries(['read', 'write', 'keysOf'].map(wrap))
    return new Sessions({ ...backend, ...wrapped }, undefined, options)
  }
}

/** Revocation against devices that regenerate their sessions. */
export function describeRevocation(target) {
  describe.each(REVOCATIONS)('%s', (_, revoke) => {
    test('ends a device that regenerates before every call of the revocation', async () => {
      warnings()
      const client = await interceptedClients(target())
      const device = await client().create({ userId: 7 })
      const revoker = client(async (call) => {
        if (device.data.userId) await device.regenerate()
        return call()
      })
      expect(Number(await revoke(revoker, 7, device.id))).toBe(1)
      expect((await client().load(device.id))?.data.userId).toBeUndefined()
      expect(await client().listOf(7)).toEqual([])
    })

    test('ends a device at every step of its regeneration', async () => {
      warnings()
      const client = await interceptedClients(target())
      for (let step = 1, isRevoked = true; isRevoked; step++) {
        const { id } = await client().create({ userId: 7 })
        let calls = 0
        isRevoked = false
        const device = await client(async (call) => {
          if (calls++ === step) isRevoked = Boolean(await revoke(client(), 7, id))
          return call()
        }).load(id)
        await device.regenerate()
        expect(isRevoked).toBe(calls > step)
        expect((await client().load(device.id))?.data.userId).toBe(isRevoked ? undefined : 7)
        expect(await client().listOf(7)).toHaveLength(isRevoked ? 0 : 1)
      }
    })
  })

  describe('a regenerated session', () => {
    test('keeps its device: an earlier handle ends it, and an earlier id spares it', async () => {
      const sessions = await clientsOf(target())()
      const [device, other] = [await sessions.create({ userId: 7 }), await sessions.create({ userId: 7 })]
      await device.regenerate()
      const { id } = device
      await device.regenerate()
      const handle = sessions.handleOf(id)
      expect([
        await sessions.destroyByHandle(8, handle),
        await sessions.destroyAllOf(7, { except: id }),
      ]).toEqual([false, 1])
      await device.regenerate()
      expect([device.data, await sessions.load(other.id)]).toEqual([{ userId: 7 }, undefined])
      expect([await sessions.destroyByHandle(7, handle), await sessions.destroyByHandle(7, handle)]).toEqual([
        true,
        false,
      ])
      expect(await sessions.load(device.id)).toBeUndefined()
    })

    test('is not counted after its logout, even if a late save has named an earlier id', async () => {
      const sessions = await clientsOf(target())()
      const device = await sessions.create({ userId: 7 })
      const { id } = device
      await device.regenerate()
      await sessions.store().set(id, { userId: 7 })
      await device.destroy()
      expect(await sessions.destroyAllOf(7)).toBe(0)
    })

    test('ends with the logout of a request that loaded it before', async () => {
      const sessions = await clientsOf(target())()
      const device = await sessions.create({ userId: 7 })
      const logout = await sessions.load(device.id)
      await device.regenerate()
      await logout.destroy()
      expect(await sessions.load(device.id)).toBeUndefined()
    })

    // A plain `destroy` writes no revocation mark, so there only the comparison of the users prevents the login.
    test.each([
      ['revoked', (sessions) => sessions.destroyAllOf(7)],
      ['destroyed', (sessions, id) => sessions.destroy(id)],
    ])('does not get the user of a %s session back from a change inside the user field', async (_, end) => {
      const sessions = await clientsOf(target())()
      const device = await sessions.create({ user: { id: 7, token: 'old' } })
      await end(sessions, device.id)
      device.data.user.token = 'new'
      await device.regenerate()
      expect([device.data, await sessions.listOf(7)]).toEqual([{}, []])
    })
  })
}
