import 'reflect-metadata'
import { Inject, Module } from '@nestjs/common'
import { ModulesContainer, NestFactory } from '@nestjs/core'
import { expect, it, onTestFinished, vi } from 'vitest'
import { Consume, FENBU_APP, FenbuModule, Subscribe, topicToken } from '../../src/nestjs/index.ts'
import { openFileBank } from '../transaction/file-bank.ts'

it('passes the exchange of a topic and the bindings of a queue or subscription on', async () => {
  const received = []
  class Handlers {
    byTopic(event) {
      received.push(`topic ${event}`)
    }
    byQueue(event) {
      received.push(`queue ${event}`)
    }
    byBinding(event) {
      received.push(`binding ${event}`)
    }
  }
  const fanout = { exchange: 'users', exchangeType: 'fanout' }
  const decorate = (decorator, method) =>
    decorator(Handlers.prototype, method, Object.getOwnPropertyDescriptor(Handlers.prototype, method))
  decorate(Subscribe('created', 'audit'), 'byTopic')
  decorate(Consume('mails'), 'byQueue')
  decorate(Subscribe('other', 'audit', { bindings: [fanout] }), 'byBinding')

  class Root {}
  const feature = FenbuModule.forFeature({
    topics: [{ name: 'created', ...fanout }],
    queues: [{ name: 'mails', bindings: [fanout] }],
  })
  Module({ imports: [FenbuModule.forRoot({ url: 'embedded:' }), feature], providers: [Handlers] })(Root)
  const nest = await NestFactory.createApplicationContext(Root, { logger: false, abortOnError: false })
  onTestFinished(() => nest.close())

  await nest.get(FENBU_APP).topic('any name', fanout).publish(1)
  await expect.poll(() => received.toSorted()).toEqual(['binding 1', 'queue 1', 'topic 1'])
})

/** A module that lists a topic, and subscribes to it if `Subscriber` is a class with the method `handle`. */
function moduleWith(topic, Subscriber = undefined) {
  class Feature {}
  if (Subscriber) {
    const descriptor = Object.getOwnPropertyDescriptor(Subscriber.prototype, 'handle')
    Subscribe('created', 'audit')(Subscriber.prototype, 'handle', descriptor)
  }
  Module({
    imports: [FenbuModule.forFeature({ topics: [topic] })],
    providers: Subscriber ? [Subscriber] : [],
  })(Feature)
  return Feature
}

async function start(options, ...modules) {
  class Root {}
  Module({ imports: [FenbuModule.forRoot({ url: 'embedded:', ...options }), ...modules] })(Root)
  const nest = await NestFactory.createApplicationContext(Root, { logger: false, abortOnError: false })
  onTestFinished(() => nest.close())
}

it.each([false, true])(
  'refuses two methods that would get the events of each other, with pipeline %s',
  async (pipeline) => {
    class Users {
      handle() {}
    }
    class Orders {
      handle() {}
    }
    const on = (exchange) => ({ name: 'created', exchange, exchangeType: 'fanout' })
    await expect(
      start({ pipeline }, moduleWith(on('users'), Users), moduleWith(on('orders'), Orders)),
    ).rejects.toMatchObject({ code: 'OPTION_INVALID' })
  },
)

const FANOUT = { name: 'created', exchange: 'users', exchangeType: 'fanout' }
const NO_EXCHANGE = { code: 'OPTION_INVALID', message: expect.stringContaining('without the exchange') }

it.each([
  'created',
  { name: 'created' },
  { name: 'created', requireSubscriber: false },
  { name: 'created', routingKey: 'k' },
])('refuses the entry %j for a topic that another module lists with a route', async (entry) => {
  await expect(start({}, moduleWith(FANOUT), moduleWith(entry))).rejects.toMatchObject(NO_EXCHANGE)
})

it('accepts only the name, or the same route, for a topic whose route is in transactions.topics', async () => {
  const transactions = async () => {
    const { log, left } = await openFileBank()
    return { transactions: { log, databases: { left }, topics: [FANOUT] } }
  }
  await expect(
    start(await transactions(), moduleWith({ name: 'created', requireSubscriber: false })),
  ).rejects.toMatchObject(NO_EXCHANGE)
  await start(
    await transactions(),
    moduleWith('created'),
    moduleWith({ name: 'created' }),
    moduleWith(FANOUT),
  )
})

async function warningsOf(...modules) {
  const logger = { debug: vi.fn(), info: vi.fn(), warn: vi.fn(), error: vi.fn() }
  await start({ logger }, ...modules)
  return JSON.stringify(logger.warn.mock.calls)
}

it('refuses the bare name of a topic that another module lists with only an exchange', async () => {
  const modules = [moduleWith({ name: 'created', exchange: 'users' }), moduleWith('created')]
  await expect(start({}, ...modules)).rejects.toMatchObject(NO_EXCHANGE)
})

it('refuses two methods on one queue, but not one class in two modules', async () => {
  const moduleOf = (decoratorFor) => {
    class Notices {
      sms() {}
      email() {}
    }
    for (const method of ['sms', 'email']) decoratorFor(method)(Notices.prototype, method)
    class Feature {}
    Module({ providers: [Notices] })(Feature)
    return Feature
  }
  const problem = 'Notices.sms and Notices.email both consume'
  await expect(
    start(
      {},
      moduleOf(() => Consume('notices')),
    ),
  ).rejects.toThrow(problem)

  const bound = (routingKey) =>
    Subscribe('notices', 'sender', { bindings: [{ exchange: 'amq.direct', routingKey }] })
  await expect(start({}, moduleOf(bound))).rejects.toThrow(problem)

  class Mailer {
    send() {}
  }
  Consume('mails')(Mailer.prototype, 'send')
  const modules = [class First {}, class Second {}]
  for (const type of modules) Module({ providers: [Mailer] })(type)
  expect(await warningsOf(...modules)).toBe('[]')
})

it('does not check the substitute of a topic, even one that has every property', async () => {
  class Mocked {}
  const automock = new Proxy({}, { get: (_target, key) => (key === 'then' ? undefined : vi.fn()) })
  Module({ providers: [{ provide: topicToken('created'), useValue: automock }] })(Mocked)
  expect(await warningsOf(moduleWith(FANOUT), Mocked)).toBe('[]')
})

it('has no warning for a topic with a routing key on the default exchange', async () => {
  expect(await warningsOf(moduleWith({ name: 'created', routingKey: 'k' }))).toBe('[]')
})

it('refuses a second forRoot, and closes both connections', async () => {
  const apps = []
  class Second {}
  Module({ imports: [FenbuModule.forRoot({ url: 'embedded:' })] })(Second)
  class Probe {
    constructor(modules) {
      this.modules = modules
    }
    onModuleInit() {
      for (const { providers } of this.modules.values()) apps.push(providers.get(FENBU_APP)?.instance ?? [])
    }
  }
  Inject(ModulesContainer)(Probe, undefined, 0)
  Module({ providers: [Probe] })(Second)

  await expect(start({}, Second)).rejects.toMatchObject({
    code: 'OPTION_INVALID',
    message: expect.stringContaining('imported more than once'),
  })
  expect(apps.flat()).toHaveLength(2)
  for (const app of apps.flat()) await expect(async () => app.queue('late').send(1)).rejects.toThrow(/closed/)
})
