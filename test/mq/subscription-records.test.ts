import { expect, it, onTestFinished, vi } from 'vitest'
import { connect } from '../../src/mq/index.ts'
import { startManaged } from '../server/admin/api.ts'
import { logged } from '../server/logged.ts'

it('records a queue name with two colons in version 2, which is the same on every exchange', async () => {
  const { server, api } = await startManaged()
  await using mq = connect(server.url)
  await mq.topic('a:b', { exchange: 'other', routingKey: 'key' }).subscribe('c', () => {})
  const { body } = await api('GET exchanges/%2F/a:b:c.owner')
  expect(body.arguments).toEqual({ 'alternate-exchange': 'a:b:c.15f5c5a5f656' })
})

it('a running subscription is bound again after a reconnect, although another has taken its record', async () => {
  const { server, api } = await startManaged()
  const [mq, other] = [connect(server.url), connect(server.url)]
  onTestFinished(() => Promise.all([mq.close(), other.close()]))
  const warnings = logged('warning')
  await mq.topic('a:b').subscribe('c', () => {})
  await api('DELETE exchanges/%2F/a:b:c.owner')
  await (await other.topic('a').subscribe('b:c', () => {})).close()
  await api('DELETE bindings/%2F/e/amq.topic/q/a:b:c/a%253Ab')
  await expect(other.topic('a:b').publish('x')).rejects.toMatchObject({ code: 'MQ_NO_ROUTE' })

  for (const { name } of (await api('GET connections')).body) await api(`DELETE connections/${name}`)
  await vi.waitFor(() => other.topic('a:b').publish('x'), 10_000)
  expect(warnings).toContainEqual(
    expect.objectContaining({
      type: 'FenbuSubscription',
      problem: expect.stringContaining('uses the queue'),
    }),
  )
})
