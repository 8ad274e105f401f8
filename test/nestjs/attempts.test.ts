import 'reflect-metadata'
import { Module } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { expect, it, onTestFinished } from 'vitest'
import { nonRetryable } from '../../src/mq/index.ts'
import { Consume, FENBU_APP, FenbuModule, Subscribe } from '../../src/nestjs/index.ts'

it('@Consume and @Subscribe take handlerTimeoutMs, and their methods can throw nonRetryable', async () => {
  class Worker {
    work(_body, { attempt }) {
      if (attempt === 1) return new Promise(() => {})
      throw nonRetryable(new Error('declined'))
    }
  }
  const dead = []
  const onDead = (error, { attempt }) => void dead.push(`${error.message} in attempt ${attempt}`)
  const options = { handlerTimeoutMs: 20, retryDelaysMs: [10, 10], onDead }
  Consume('jobs', options)(Worker.prototype, 'work')
  Subscribe('placed', 'worker', options)(Worker.prototype, 'work')
  class Root {}
  Module({ imports: [FenbuModule.forRoot({ url: 'embedded:' })], providers: [Worker] })(Root)
  const nest = await NestFactory.createApplicationContext(Root, { logger: false, abortOnError: false })
  onTestFinished(() => nest.close())

  const app = nest.get(FENBU_APP)
  await Promise.all([app.queue('jobs').send(1), app.topic('placed').publish(1)])
  await expect.poll(() => dead).toEqual(['declined in attempt 2', 'declined in attempt 2'])
})
