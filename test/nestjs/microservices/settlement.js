import assert from 'node:assert/strict'
import { countersOf, INTERNAL, onBoth, settle, until } from './scene.js'

/** Tests of the moment and the effect of acknowledgements and rejections. */
export function settlement({ common, microservices, rxjs }) {
  const { EventPattern, MessagePattern } = microservices
  const oneAtATime = (transport) =>
    transport({ noAck: false, concurrency: 1 }, { noAck: false, prefetchCount: 1 })
  const toOwn = ({ queue }) => ({ 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': `${queue}.own` })

  return {
    async 'neither counts nor redelivers a stream that has emitted'(scene) {
      const result = await onBoth(scene, async (transport) => {
        const server = await scene.serve(transport({ concurrency: 1, mq: { drainTimeoutMs: 0 } }, {}), [
          [MessagePattern('watch'), (data) => new rxjs.BehaviorSubject(data)],
        ])
        const client = await scene.client()
        const values = await Promise.all([1, 2, 3].map((each) => client.first('watch', each)))
        await server.close()
        return [values, await (await scene.channel()).get(scene.queue)]
      })
      assert.deepEqual(result, [[1, 2, 3], false])
    },

    async 'lets a stream reject its request after a value if noAck is false'(scene) {
      await onBoth(scene, async (transport) => {
        const contexts = []
        const values = new rxjs.BehaviorSubject('started')
        const handle = (_, context) => contexts.push(context) && values
        await scene.serve(oneAtATime(transport), [[MessagePattern('job'), handle]])
        await (await scene.client()).first('job')
        settle(contexts[0], 'nack')
        await until(() => contexts.length === 2)
        settle(contexts[1], 'ack')
        values.complete()
        await new Promise(setImmediate)
      })
    },

    async 'keeps a rejected retry, which the dead-letter exchange may not route'(scene) {
      const queueOptions = { arguments: { 'x-dead-letter-exchange': 'amq.direct' } }
      let runs = 0
      const handle = (_, context) => {
        if (++runs === 1) throw new Error('the first attempt fails')
        settle(context, 'reject', false)
      }
      await scene.serve(scene.fenbu(queueOptions), [[EventPattern('job'), handle]])
      await (await scene.client({ queueOptions })).emit('job', 7)
      assert.equal(JSON.parse((await scene.take(1))[0].content).data, 7)
    },

    async 'starts the next message as soon as a handler calls ack'(scene) {
      await onBoth(scene, async (transport) => {
        const pending = []
        const handle = (_, context) => {
          settle(context, 'ack')
          return new Promise((resolve) => pending.push(resolve))
        }
        await scene.serve(oneAtATime(transport), [[MessagePattern('job'), handle]])
        const client = await scene.client()
        const answer = client.send('job')
        await client.emit('job')
        await client.emit('job')
        await until(() => pending.length === 3)
        for (const finish of pending) finish('done')
        return await answer
      })
    },

    async 'drains acknowledged handlers and streams, and then gives the remaining callers an error'(scene) {
      const finite = new rxjs.BehaviorSubject(1)
      const endless = new rxjs.BehaviorSubject(1)
      const pending = []
      const slow = (_, context) => {
        settle(context, 'ack')
        return new Promise((resolve) => pending.push(resolve))
      }
      const transport = scene.fenbu({ mq: { drainTimeoutMs: 1_500 } })
      const server = await scene.serve(transport, [
        [MessagePattern('finite'), () => finite],
        [MessagePattern('endless'), () => endless],
        [MessagePattern('slow'), slow],
      ])
      const client = await scene.client()
      const answers = Promise.all(['finite', 'endless', 'slow', 'slow'].map((each) => client.send(each)))
      await until(() => countersOf(transport).handled === 4)

      const closed = server.close()
      await until(() => countersOf(transport) === undefined)
      finite.next(2)
      finite.complete()
      pending[0]('done')
      await closed
      assert.deepEqual(await answers, [[1, 2], [1, INTERNAL], ['done'], [INTERNAL]])
      assert.equal(endless.observed, false)
    },

    async 'keeps the order when a handler requeues more often than there are retries'(scene) {
      const order = await onBoth(scene, async (transport) => {
        const runs = []
        const client = await scene.client()
        for (const each of [1, 2, 3]) await client.emit('job', each)
        const handle = (data, context) => settle(context, runs.push(data) < 8 ? 'nack' : 'ack')
        await scene.serve(oneAtATime(transport), [[EventPattern('job'), handle]])
        await until(() => runs.includes(3))
        return runs.join('')
      })
      assert.equal(order, '1111111123')
    },

    async 'takes no requeue for a crash, also with equal messages on two servers'(scene) {
      let runs = 0
      let acks = 0
      const dead = []
      const handle = (_, context) => {
        if (++runs > 100) acks++
        settle(context, runs > 100 ? 'ack' : 'nack')
      }
      const options = { noAck: false, retryDelaysMs: [], onDead: (error) => dead.push(error) }
      for (let count = 0; count < 2; count++)
        await scene.serve(scene.fenbu(options), [[EventPattern('job'), handle]])
      const client = await scene.client()
      await Promise.all(Array.from({ length: 20 }, () => client.emit('job')))
      await until(() => acks + dead.length === 20)
      assert.deepEqual(dead, [])
    },

    async 'leaves the delivery count and limit of a quorum queue to the broker'(scene) {
      const queueOptions = {
        arguments: { 'x-queue-type': 'quorum', 'x-delivery-limit': 12, ...toOwn(scene) },
      }
      const last = await onBoth(scene, async (transport) => {
        let count
        const handle = (_, context) => {
          count = context.getMessage().properties.headers['x-delivery-count']
          settle(context, 'reject')
        }
        await scene.take(0, 'own')
        await (await scene.client({ queueOptions })).emit('job')
        await scene.serve(transport({ noAck: false, ...queueOptions }, { noAck: false, noAssert: true }), [
          [EventPattern('job'), handle],
        ])
        await scene.take(1, 'own')
        return count
      })
      assert.equal(last, 12)
    },

    async "rejects to the queue's dead-letter exchange, and keeps a copy unless the options name it"(scene) {
      const queueOptions = { arguments: toOwn(scene) }
      for (const options of [queueOptions, {}])
        await onBoth(scene, async (transport) => {
          await scene.take(0, 'own')
          await (await scene.client({ queueOptions })).emit(
            'job',
            options === queueOptions ? 'named' : 'unnamed',
          )
          await scene.serve(
            transport({ noAck: false, declare: false, ...options }, { noAck: false, noAssert: true }),
            [[EventPattern('job'), (_, context) => settle(context, 'nack', false, false)]],
          )
          const [{ properties }] = await scene.take(1, 'own')
          await scene.close()
          return properties.headers['x-death'][0].reason
        })
      assert.equal(JSON.parse((await scene.take(1))[0].content).data, 'unnamed')
    },

    async 'unsubscribes after handlerTimeoutMs, but lets an interceptor see its handler end'(scene) {
      const quiet = new rxjs.BehaviorSubject(1)
      const pending = []
      let commits = 0
      const intercept = (_, next) => next.handle().pipe(rxjs.tap({ complete: () => commits++ }))
      await scene.serve(scene.fenbu({ handlerTimeoutMs: 20 }), [
        [MessagePattern('quiet'), () => quiet],
        [EventPattern('several'), () => 1],
        [EventPattern('several'), () => quiet],
        [
          MessagePattern('slow'),
          common.UseInterceptors({ intercept }),
          () => new Promise((resolve) => pending.push(resolve)),
        ],
      ])
      const client = await scene.client()
      assert.deepEqual(await client.send('quiet'), [1, INTERNAL])
      await client.emit('quiet')
      await client.emit('several')
      await scene.take(2)
      assert.equal(quiet.observed, false)

      assert.deepEqual(await client.send('slow'), [INTERNAL])
      pending[0]('late')
      await until(() => commits === 1)
    },
  }
}
