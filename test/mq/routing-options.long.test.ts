import { expect, it, onTestFinished, vi } from 'vitest'
import { connect } from '../../src/index.ts'

async function openApp() {
  const app = await connect('embedded:')
  onTestFinished(() => app.close())
  return app
}
const invalid = (text: string) => ({ code: 'OPTION_INVALID', message: expect.stringContaining(text) })
const HEADERS = { exchange: 'x', exchangeType: 'headers' }

it('refuses the options of a topic that its exchange would ignore', async () => {
  const app = await openApp()
  for (const [name, options, text] of [
    ['a', { exchange: 'x', exchangeType: 'x-delayed-message' }, 'exchangeType'],
    ['a', { exchangeType: 'fanout' }, 'the type of amq.topic'],
    ['a', { exchange: 'amq.direct', exchangeType: 'fanout' }, 'the type of amq.direct'],
    ['a.*', { exchange: 'x', exchangeType: 'fanout' }, 'a fanout exchange has no wildcards'],
    ['a', { exchange: 'x', exchangeType: 'direct', routingKey: 'a.#' }, 'a direct exchange has no wildcards'],
    ['a.*', { routingKey: 'b' }, 'routingKey replaces it'],
    ['a', { routingKey: 1 }, 'routingKey'],
    ['a', { routingKey: 'k'.repeat(256) }, 'routingKey'],
    ['a', { declareExchange: 'no' }, 'declareExchange'],
    ['a', { routingHeaders: { a: 1 } }, "exchangeType: 'headers'"],
    ['a', { ...HEADERS, routingHeaders: { 'x-match': 'any' } }, 'a queue with bindings'],
    ['a', { ...HEADERS, routingHeaders: { 'fenbu-key': 'k' } }, 'a name in routingHeaders'],
    ['a', { ...HEADERS, routingHeaders: { a: null } }, 'routingHeaders.a'],
  ])
    expect(() => app.topic(name, options), text).toThrow(expect.objectContaining(invalid(text)))
})

it('refuses malformed bindings, and parts of one that its exchange would ignore', async () => {
  const app = await openApp()
  for (const [bindings, text] of [
    [{ exchange: 'x' }, 'a list'],
    [[null], 'bindings[0]'],
    [[{}], 'exchange'],
    [[{ exchange: 'amq.fanout', routingKey: 'a' }], 'a fanout exchange ignores it'],
    [[{ exchange: 'x', exchangeType: 'direct', arguments: { a: 1 } }], 'a direct exchange ignores them'],
  ]) {
    expect(() => app.queue('q', { bindings }), text).toThrow(expect.objectContaining(invalid(text)))
    await expect(app.topic('t').subscribe('s', () => {}, { bindings })).rejects.toMatchObject(invalid(text))
  }
})

it('warns of bindings that the broker matches otherwise than they are written', async () => {
  const app = await openApp()
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {})
  onTestFinished(() => warn.mockRestore())
  for (const [binding, ...texts] of [
    [{ exchange: 'x', exchangeType: 'direct', routingKey: 'order.*' }, 'a direct exchange has no wildcards'],
    [{ exchange: 'amq.direct', routingKey: '#' }, 'a direct exchange has no wildcards'],
    [{ ...HEADERS, arguments: { 'x-tenant': 'acme' } }, "set x-match to 'all-with-x'"],
    [{ exchange: 'x', arguments: { 'x-match': 'any', 'x-tenant': 'acme' } }, "set x-match to 'any-with-x'"],
    [{ ...HEADERS, arguments: { BCC: 'a' } }, 'removes or rewrites the header "BCC"'],
    [{ ...HEADERS, arguments: { 'x-match': 'all-with-x', 'x-tenant': 'acme' } }],
    [{ ...HEADERS, arguments: { 'x-match': 'any', tenant: 'acme' } }],
    [{ exchange: 'amq.direct', routingKey: 'c#' }],
    [{ exchange: 'x', routingKey: 'order.*' }],
  ]) {
    warn.mockClear()
    app.queue('q', { bindings: [binding] })
    expect(warn.mock.calls.map(([text]) => text)).toEqual(texts.map((text) => expect.stringContaining(text)))
  }
})

it('subscribes with a pattern as the routing key, and refuses to publish with it', async () => {
  const app = await openApp()
  const all = app.topic('users', { routingKey: 'v1.user.*' })
  const received = []
  await all.subscribe('audit', (_event, { routingKey }) => void received.push(routingKey))

  await expect(all.publish(1)).rejects.toMatchObject(invalid('wildcards'))
  await app.topic('created', { routingKey: 'v1.user.created' }).publish(1)
  await expect.poll(() => received).toEqual(['v1.user.created'])
})

it('refuses an event whose headers contradict the routing headers', async () => {
  const topic = (await openApp()).topic('a', { ...HEADERS, routingHeaders: { kind: 'user' } })
  const received = []
  await topic.subscribe('audit', (_event, { headers }) => void received.push(headers))

  await expect(topic.publish(1, { headers: { kind: 'order' } })).rejects.toMatchObject(
    invalid('headers.kind'),
  )
  await topic.publish(1, { headers: { kind: 'user', tenant: 't' } })
  await expect.poll(() => received).toEqual([{ kind: 'user', tenant: 't' }])
})

it('refuses a second handler on the queue of a subscription with another routing key', async () => {
  const app = await openApp()
  await app.topic('users', { routingKey: 'a' }).subscribe('audit', () => 1)
  await expect(app.topic('users', { routingKey: 'b' }).subscribe('audit', () => 2)).rejects.toMatchObject({
    code: 'MQ_SUBSCRIPTION_CONFLICT',
  })
})
