// Sequelize and typeorm-transactional keep their current transaction in a namespace of cls-hooked.
import { expect, it, onTestFinished } from 'vitest'
import { connect } from '../../../src/index.ts'
import { thirdPartyPackage } from '../../interop/third-party.ts'

it('a handler does not see the namespace of the request that has made the first call or started the consumer', async () => {
  const { createNamespace, destroyNamespace } = await thirdPartyPackage('cls-hooked')
  createNamespace('destroyed')
  destroyNamespace('destroyed')
  const namespace = createNamespace('orders')
  const current = () => namespace.get('transaction') ?? 'none'

  const app = await connect('embedded:')
  onTestFinished(() => app.close())
  await app.provide('notes', { current })

  const seen = await namespace.runAndReturn(async () => {
    namespace.set('transaction', 'of the caller')
    const queue = app.queue('notes')
    const consumed = []
    await queue.consume(() => void consumed.push(current()))
    await queue.send(1)
    await expect.poll(() => consumed).toHaveLength(1)
    return { call: await app.service('notes').current(), message: consumed[0], caller: current() }
  })

  expect(seen).toEqual({ call: 'none', message: 'none', caller: 'of the caller' })
})
