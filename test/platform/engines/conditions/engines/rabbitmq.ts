import { expect } from 'vitest'
import { startRealRabbitMq } from '../../../../interop/real-rabbitmq.ts'
import { rightsOf } from '../rights.ts'
import { behindTlsProxy, type EngineTable } from '../suite.ts'

const ELSEWHERE = 'The tests in test/mq cover the failures of a broker.'

export const RABBITMQ: EngineTable = {
  name: 'RabbitMQ',
  modules: ['queues'],
  conditions: {
    'silent connection': ELSEWHERE,
    'lost reply': ELSEWHERE,
    'slow link': ELSEWHERE,
    restart: ELSEWHERE,
    'full store': ELSEWHERE,
    'read-only store': 'It has no such mode.',
    'lagging standby': 'A server that lacks an acknowledged write cannot be elected.',
    'planned failover': ELSEWHERE,
    compaction: 'Its clients do not read a history.',
    'documented rights': {
      async start(own) {
        const { port, managementPort } = own(await startRealRabbitMq(true))
        const put = async (path, body) => {
          const headers = {
            authorization: `Basic ${btoa('guest:guest')}`,
            'content-type': 'application/json',
          }
          const request = { method: 'PUT', headers, body: JSON.stringify(body) }
          expect((await fetch(`http://127.0.0.1:${managementPort}/api/${path}`, request)).status).toBe(201)
        }
        const [pattern] = rightsOf('RabbitMQ', 'queues')
        await put('users/shop', { password: 'secret', tags: '' })
        await put('permissions/%2F/shop', { configure: pattern, write: pattern, read: pattern })
        return { url: `amqp://shop:secret@127.0.0.1:${port}`, adminUrl: `amqp://127.0.0.1:${port}` }
      },
    },
    'private authority': {
      async start(own) {
        const { port } = own(await startRealRabbitMq())
        const proxy = await behindTlsProxy(own, `amqp://127.0.0.1:${port}`)
        return { ...proxy, url: proxy.url.replace('amqp:', 'amqps:') }
      },
    },
  },
}
