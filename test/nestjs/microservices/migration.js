import assert from 'node:assert/strict'
import { INTERNAL, onBoth, settle, until } from './scene.js'

/** Tests in which a service keeps its behaviour of `Transport.RMQ` with the options that the guide gives. */
export function migration({ common, core, microservices, rxjs, RemoteError, RemoteErrorFilter }) {
  const { EventPattern, MessagePattern } = microservices

  const callEachOther = (queueOptions) => (scene) =>
    onBoth(scene, async (transport) => {
      const queues = [`${scene.queue}.orders`, `${scene.queue}.users`]
      const clients = await Promise.all(queues.map((queue) => scene.client({ queue, queueOptions })))
      // The backlog exceeds the default concurrency.
      await Promise.all(
        clients.flatMap((client) => Array.from({ length: 110 }, () => client.emit('changed'))),
      )

      const answers = []
      for (const [at, queue] of queues.entries()) {
        await scene.serve(
          transport({ queue, ...queueOptions, concurrency: Infinity }, { queue, queueOptions }),
          [
            [EventPattern('changed'), async () => answers.push(await clients[1 - at].first('get'))],
            [MessagePattern('get'), () => at],
          ],
        )
      }
      await until(() => answers.length === 220)
      return answers.sort()
    })

  const filtered = common.UseFilters(RemoteErrorFilter)
  const details = { status: 404, response: { message: 'no item' } }
  const remote = (code) => new RemoteError({ code, outcome: 'unknown', message: 'no item', details })

  return {
    'finishes the backlogs of two services that call each other': callEachOther({}),
    'finishes such backlogs on quorum queues': callEachOther({ arguments: { 'x-queue-type': 'quorum' } }),

    async 'retries by hand with sendToQueue and publish'(scene) {
      const result = await onBoth(scene, async (transport) => {
        const runs = []
        const confirms = []
        const handle = (data, context) => {
          const channel = context.getChannelRef()
          const { content, properties } = context.getMessage()
          const { retries = 0 } = properties.headers
          const options = { ...properties, headers: { retries: retries + 1 } }
          settle(context, 'ack')
          runs.push([data, retries, properties.deliveryMode])
          if (retries === 0) confirms.push(channel.sendToQueue(scene.queue, content, options))
          if (retries === 1)
            channel.publish('amq.direct', scene.queue, content, options, (error) => confirms.push(error))
        }
        await scene.serve(transport({ noAck: false }), [[EventPattern('mail'), handle]])
        await (await scene.channel()).bindQueue(scene.queue, 'amq.direct', scene.queue)
        await (await scene.client()).emit('mail', 7)
        await until(() => runs.length === 3 && confirms.length === 2)
        return [runs[2], confirms]
      })
      assert.deepEqual(result, [
        [7, 2, 2],
        [true, null],
      ])
    },

    async 'keeps an event whose hand-made copy the broker refuses'(scene) {
      const handle = (_, context) => {
        context.getChannelRef().publish(`${scene.queue}.missing`, '', context.getMessage().content)
        settle(context, 'ack')
      }
      await scene.serve(scene.fenbu({ retryDelaysMs: [] }), [[EventPattern('mail'), handle]])
      await (await scene.client()).emit('mail')
      assert.match((await scene.take(1))[0].properties.headers['fenbu-error'], /MQ_NOT_FOUND/)
    },

    async 'answers a request through RemoteErrorFilter'(scene) {
      const answers = await onBoth(scene, async (transport) => {
        await scene.serve(transport(), [
          [MessagePattern('value'), filtered, (code) => Promise.reject(remote(code))],
          [MessagePattern('stream'), filtered, (code) => rxjs.throwError(() => remote(code))],
        ])
        const client = await scene.client()
        const ask = (code) => [client.send('value', code), client.send('stream', code)]
        return await Promise.all(['RPC_HTTP_EXCEPTION', 'SECRET'].flatMap(ask))
      })
      const notFound = { error: { status: 'error', statusCode: 404, message: 'no item' } }
      assert.deepEqual(answers.flat(), [notFound, notFound, INTERNAL, INTERNAL])
    },

    async 'retries an event behind RemoteErrorFilter, and reports its own error'(scene) {
      const error = remote('SOLD_OUT')
      const dead = []
      const onDead = (reason, { attempt }) => dead.push(reason, attempt)
      await scene.serve(scene.fenbu({ onDead }), [
        [EventPattern('job'), filtered, () => Promise.reject(error)],
      ])
      await (await scene.client()).emit('job')
      await until(() => dead.length)
      assert.deepEqual(dead, [error, 3])
    },

    async 'drains a hybrid application before its providers close, as the guide shows'(scene) {
      const steps = []
      const client = await scene.client()
      const channel = await scene.channel()
      const handle = async () => {
        steps.push('started')
        await until(async () => (await channel.checkQueue(scene.queue)).consumerCount === 0)
        steps.push('handled')
      }
      const root = scene.module([[EventPattern('job'), handle]])
      root.prototype.onModuleDestroy = () => steps.push('destroyed')
      const { strategy } = scene.fenbu()
      const app = await core.NestFactory.create(root, { logger: false })
      app.connectMicroservice({ strategy })
      await app.startAllMicroservices()
      await app.init()
      await client.emit('job')
      await until(() => steps.length)

      await strategy.close()
      await app.close()
      assert.deepEqual(steps, ['started', 'handled', 'destroyed'])
    },
  }
}
