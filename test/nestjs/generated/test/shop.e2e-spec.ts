// Runs beside the generated test, in the project's own Jest or Vitest.
import { setTimeout as sleep } from 'node:timers/promises'
import { Test } from '@nestjs/testing'
import { FENBU_OUTBOX, topicToken } from 'fenbu/nestjs'
import request from 'supertest'
import { AppModule } from '../src/app.module.js'

const builder = () => Test.createTestingModule({ imports: [AppModule] })
const withTopic = (mock: object) =>
  builder().overrideProvider(topicToken('order.refunded')).useValue(mock).compile()

it('calls, guards, publishes, consumes and schedules', async () => {
  const app = (await builder().compile()).createNestApplication()
  await app.listen(0, '127.0.0.1')
  const http = request(app.getHttpServer())
  try {
    await http.get('/items').expect(['HHKB', 'mouse'])
    await http.get('/take').expect(409)
    await http.get('/stranger').expect(403)
    await http.get('/refund').expect(200)
    while ((await http.get('/stored').expect(200)).text.includes('false')) await sleep(50)
  } finally {
    await app.close()
  }
})

it('publishes from the outbox to the mock of a topic', async () => {
  const events: unknown[] = []
  const publish = async (event: unknown) => void events.push(event)
  const app = (
    await withTopic({ name: 'order.refunded', publish, subscribe: async () => {} })
  ).createNestApplication()
  await app.listen(0, '127.0.0.1')
  try {
    await request(app.getHttpServer()).get('/refund').expect(200)
    await app.get(FENBU_OUTBOX).flush()
    expect(events).toEqual([{ id: '7' }])
  } finally {
    await app.close()
  }
})

it('refuses the mock of a topic without a name, and lets the test runner exit', async () => {
  await expect(withTopic({ publish: async () => {} })).rejects.toThrow('the name of a topic')
})
