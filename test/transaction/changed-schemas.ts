import { randomUUID } from 'node:crypto'
import * as current from '../../src/index.ts'
import { closing } from '../sql/clients/databases.ts'

export const withDefault = (order) => ({ ...order, currency: 'EUR' })
export const inCents = (order) => ({ ...order, total: order.total * 100 })

/**
 * Starts a broker. The result sends a message to a new consumer whose schema applies `transform`, and resolves with `done` or
 * the code of the handler's error.
 */
export async function openDeliveries({ connect } = current) {
  const app = await closing(connect('embedded:'))
  return async (handle, transform, messageId, body, { codec, ...options } = {}) => {
    const name = randomUUID()
    const validate = (value) => ({ value: transform(value) })
    const schema = transform && { '~standard': { version: 1, vendor: 'test', validate } }
    await app.queue(name, { codec }).send(body, { messageId })

    return new Promise((resolve, reject) => {
      const handler = (message, context) =>
        // Each delivery has a queue of its own, which stands for the same one after a deploy.
        handle(message, { ...context, subscription: 'orders' })
          .then(
            () => 'done',
            (error) => error.code ?? error,
          )
          .then(resolve)
      app.queue(name, { schema, codec }).consume(handler, options).catch(reject)
    })
  }
}
