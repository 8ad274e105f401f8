import { describe, it } from 'vitest'
import type { MessageContext } from '../../../src/mq/index.ts'
import type { ClientScene } from './scene.ts'

/** The part of the client's contract on topics. */
export function describeTopics(name: string, scene: ClientScene): void {
  const { open, fresh, subscribeTemporarily, expect } = scene

  describe.concurrent(`${name}: a topic`, () => {
    it('delivers a copy to each subscriber, including late and offline ones', async () => {
      const topic = open().topic<string>(`order.${fresh()}`)
      const received: string[] = []
      const record = (subscriber: string) => (event: string) => void received.push(`${subscriber} ${event}`)
      const mailer = await topic.subscribe('mailer', record('mailer'))
      await topic.publish('1')
      await topic.subscribe('audit', record('audit'))
      await expect.poll(() => received).toEqual(['mailer 1'])
      await mailer.close()
      await topic.publish('2')
      await expect.poll(() => received).toEqual(['mailer 1', 'audit 2'])
      await topic.subscribe('mailer', record('mailer'))
      await expect.poll(() => received).toEqual(['mailer 1', 'audit 2', 'mailer 2'])
    })

    it('reaches subscribers of a matching pattern, with its routing key', async () => {
      const mq = open()
      const area = fresh()
      const received: string[] = []
      const record = (event: string, { routingKey }: MessageContext): void =>
        void received.push(`${routingKey} ${event}`)
      await mq.topic<string>(`${area}.*.paid`).subscribe('books', record)
      await expect(mq.topic<string>(`${area}.x.sent`).publish('no')).rejects.toMatchObject({
        code: 'MQ_NO_ROUTE',
      })
      await mq.topic<string>(`${area}.x.paid`).publish('yes')
      await expect.poll(() => received).toEqual([`${area}.x.paid yes`])
      await expect(mq.topic<string>(`${area}.#`).publish('no')).rejects.toMatchObject({
        code: 'OPTION_INVALID',
      })
    })

    it('without subscribers is an error, unless `reliable` is false', async () => {
      const mq = open()
      const topic = `order.${fresh()}`
      await expect(mq.topic(topic).publish('x')).rejects.toMatchObject({
        code: 'MQ_NO_ROUTE',
        outcome: 'not-executed',
      })
      await mq.topic(topic, { reliable: false }).publish('x')
    })

    it('with `requireSubscriber: false` accepts an event without subscribers, and keeps events persistent', async () => {
      const topic = open().topic<string>(`order.${fresh()}`, { requireSubscriber: false })
      await topic.publish('discarded')

      const received: unknown[] = []
      await topic.subscribe(
        'audit',
        (event, context) => void received.push([event, context.message.properties.deliveryMode]),
      )
      await topic.publish('kept')
      await expect.poll(() => received).toEqual([['kept', 2]])
    })

    it('deletes a subscription that has been unused for `expiresMs`', async () => {
      const topic = open().topic<string>(`order.${fresh()}`)
      const received: string[] = []
      const consumer = await subscribeTemporarily(topic, 'page', (event) => void received.push(event), {
        expiresMs: 200,
      })
      await topic.publish('x')
      await expect.poll(() => received).toEqual(['x'])
      await consumer.close()
      await expect.poll(() => topic.publish('y').catch(({ code }) => code)).toBe('MQ_NO_ROUTE')
    })

    it('can have an exchange of its own', async () => {
      const topic = open().topic<string>('order.created', { exchange: fresh() })
      const received: string[] = []
      await topic.subscribe(fresh(), (event) => void received.push(event))
      await topic.publish('x')
      await expect.poll(() => received).toEqual(['x'])
    })
  })
}
