import 'reflect-metadata'
import { Module } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { expect, it, onTestFinished } from 'vitest'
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
