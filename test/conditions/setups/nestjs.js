import 'reflect-metadata'
import { Injectable, Module } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { connect } from 'fenbu'
import { Consume, FenbuModule, Provide } from 'fenbu/nestjs'
import { FenbuTransport } from 'fenbu/nestjs/microservices'
import { startServer } from 'fenbu/testing'
import { closing, given, uniqueName } from '../cell.js'
import { brokerUrl, nextMessage, openMq } from './mq.js'

export async function startNest(imports, providers = [], logger = false) {
  class Root {}
  Module({ imports, providers })(Root)
  return closing(await NestFactory.createApplicationContext(Root, { logger, abortOnError: false }))
}

/** A provider whose method `run` calls `handler`. */
export function providerOf(handler, ...decorators) {
  class Worker {
    run(...args) {
      return handler(...args)
    }
  }
  const method = Object.getOwnPropertyDescriptor(Worker.prototype, 'run')
  for (const decorate of decorators) decorate(Worker.prototype, 'run', method)
  Injectable()(Worker)
  return Worker
}

/** Serves `handler` through `@Consume` and through `@Provide`, and returns the handles of another application. */
export async function serveInNest(handler, { root, consume, decorators = [], logger } = {}) {
  const { url } = given.sharedServer ?? closing(await startServer())
  const app = closing(await connect(url))
  const name = uniqueName()
  const consumer = providerOf(handler, Consume(name, { retryDelaysMs: [], ...consume }), ...decorators)
  const provider = providerOf(handler, ...decorators)
  Provide(name, { methods: ['run'] })(provider)

  await startNest([FenbuModule.forRoot({ url, ...root })], [consumer, provider], logger)
  return { queue: app.queue(name), service: app.service(name, { timeoutMs: 30_000 }) }
}

/** Starts a transport with one handler, and returns functions that send messages in Nest's format. */
export async function openTransport(handler, options = {}) {
  const mq = await openMq()
  const queue = uniqueName()
  const transport = closing(
    new FenbuTransport({ url: await brokerUrl(), queue, retryDelaysMs: [], ...options }),
  )
  transport.addHandler('job', async (...args) => handler(...args))
  await new Promise((resolve, reject) => transport.listen((error) => (error ? reject(error) : resolve())))

  return {
    transport,
    emit: (data) => mq.queue(queue).send({ pattern: 'job', data }),
    request: (data) => mq.queue(queue).request({ pattern: 'job', data, id: uniqueName() }),
    deadLetter: () => nextMessage(mq.queue(`${queue}.dead`)),
  }
}
