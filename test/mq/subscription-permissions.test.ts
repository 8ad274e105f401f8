import { expect, it, onTestFinished } from 'vitest'
import { connect } from '../../src/mq/index.ts'
import { startEmbeddedBroker } from '../server/broker/embedded-broker.ts'
import { logged } from '../server/logged.ts'

it('a user with permissions on the queue alone subscribes, with a warning that conflicts go unnoticed', async () => {
  const names = '^(created:audit|amq\\.topic)$'
  const permissions = { '/': { configure: names, write: names, read: names } }
  const broker = await startEmbeddedBroker({
    mq: { users: [{ name: 'audit', password: 'secret', permissions }] },
  })
  const mq = connect(`amqp://audit:secret@127.0.0.1:${broker.port}`)
  onTestFinished(() => mq.close().then(broker.stop))
  const warnings = logged('warning')
  const received = []

  await mq.topic('created').subscribe('audit', (event) => void received.push(event))
  await mq.topic('created').publish('x')

  await expect.poll(() => received).toEqual(['x'])
  expect(warnings).toMatchObject([
    { type: 'FenbuSubscription', problem: expect.stringContaining('cannot check') },
  ])
})
