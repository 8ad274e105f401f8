import { expect, test } from 'vitest'
import { resolveSessionsOptions } from '../../src/session/options.ts'
import { Sessions } from '../../src/session/sessions.ts'
import { inMemory } from './memory-backend.ts'

const clientOn = (backend, options = {}) => new Sessions(backend, undefined, resolveSessionsOptions(options))

test.each([0, 1, 2, 3])(
  'a regeneration whose call %d loses its reply is completed by the next save',
  async (lost) => {
    const backend = inMemory()
    const observer = clientOn(backend)
    const { id } = await observer.create({ userId: 7, cart: 'pen' })
    let calls = -1
    const failing =
      (name) =>
      async (...values) => {
        const result = await backend[name](...values)
        if (calls++ === lost) throw new Error('connection reset')
        return result
      }
    const session = await clientOn({ ...backend, read: failing('read'), write: failing('write') }).load(id)
    session.data.isAdmin = true
    await expect(session.regenerate()).rejects.toMatchObject({ code: 'SESSION_STORE_UNAVAILABLE' })
    expect(await session.save()).toBe(true)
    expect(await observer.load(id)).toBeUndefined()
    expect((await observer.load(session.id)).data).toEqual({ userId: 7, cart: 'pen', isAdmin: true })
    expect(await observer.listOf(7)).toHaveLength(1)
  },
)

test.each([
  ['a rotation', { userId: 7 }, { userId: 7, at: 1 }, undefined, { userId: 7 }],
  ['a rotation without a user', { cart: 1 }, { cart: 1 }, undefined, { cart: 1 }],
  ['a login', { cart: 1 }, { cart: 1, userId: 7 }, { userId: 7 }, { cart: 1 }],
  ['a logout', { userId: 7 }, {}, {}, undefined],
])('%s that another regeneration has overtaken', async (_, loaded, changed, ofSecond, ofFirst) => {
  const sessions = clientOn(inMemory())
  const first = await sessions.create(loaded)
  const second = await sessions.load(first.id)
  expect(await first.regenerate()).toBe(true)
  second.data = changed
  expect([await second.regenerate(), second.isStored]).toEqual([!!ofSecond, !!ofSecond])
  expect([(await sessions.load(second.id))?.data, (await sessions.load(first.id))?.data]).toEqual([
    ofSecond,
    ofFirst,
  ])
})

test('a device that is regenerating counts once toward the limit', async () => {
  const backend = inMemory()
  const limited = clientOn(backend, { maxSessionsPerUser: 3 })
  const [oldest, { id }] = [await limited.create({ userId: 7 }), await limited.create({ userId: 7 })]
  const write = async (key, ifVersion, written) => {
    if (written.isFinal) await limited.create({ userId: 7 })
    return backend.write(key, ifVersion, written)
  }
  await (await clientOn({ ...backend, write }).load(id)).regenerate()
  expect(await limited.load(oldest.id)).toBeDefined()
  expect(await limited.listOf(7)).toHaveLength(3)
})
