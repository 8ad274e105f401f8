import 'reflect-metadata'
import { Module } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { expect, it, onTestFinished, vi } from 'vitest'
import { Consume, FENBU_APP, FenbuModule, Subscribe } from '../../src/nestjs/index.ts'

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
    ).rejects.toMatchObject({ code: 'MQ_SUBSCRIPTION_CONFLICT' })
  },
)

it('refuses the bare name of a topic that another module lists with a route', async () => {
  const fanout = { name: 'created', exchange: 'users', exchangeType: 'fanout' }
  await expect(start({}, moduleWith(fanout), moduleWith('created'))).rejects.toMatchObject({
    code: 'OPTION_INVALID',
    message: expect.stringContaining('by its name alone'),
  })
})

it('warns of the bare name of a topic that another module lists with only an exchange', async () => {
  const logger = { debug: vi.fn(), info: vi.fn(), warn: vi.fn(), error: vi.fn() }
  await start({ logger }, moduleWith({ name: 'created', exchange: 'users' }), moduleWith('created'))
  expect(JSON.stringify(logger.warn.mock.calls)).toContain('by its name alone')
})
