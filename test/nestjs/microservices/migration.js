import assert from 'node:assert/strict'
import { countersOf, INTERNAL, onBoth, settle, until } from './scene.js'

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

  const notFound = { error: { status: 'error', statusCode: 404, message: 'no item' } }

  /** A subclass whose `catch` is `override`, which gets a function that calls `super.catch`. */
  let subclasses = 0
  const overriding = (override) => {
    class Subclass extends RemoteErrorFilter {
      catch(error, host) {
        return override(() => super.catch(error, host))
      }
    }
    // NestJS 10 tells the filters of a module apart by their names.
    return Object.defineProperty(Subclass, 'name', { value: `Subclass${++subclasses}` })
  }
  const afterReport = (override) => overriding((inherited) => Promise.resolve(inherited).then(override))
  const drop = (inherited) => void inherited()

  /** Serves a value and a stream that fail behind each filter. Returns the two answers for each. */
  async function answersBehind(scene, transport, filters) {
    const error = remote('RPC_HTTP_EXCEPTION')
    const methods = filters.flatMap((filter, at) => [
      [MessagePattern(`value${at}`), common.UseFilters(filter), () => Promise.reject(error)],
      [MessagePattern(`stream${at}`), common.UseFilters(filter), () => rxjs.throwError(() => error)],
    ])
    await scene.serve(transport, methods)
    const client = await scene.client()
    const ask = async (_, at) => [...(await client.send(`value${at}`)), ...(await client.send(`stream${at}`))]
    return await Promise.all(filters.map(ask))
  }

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

    async 'retries only the event whose copy was refused before its acknowledgement'(scene) {
      const runs = []
      const channels = new Set()
      let hasFailed = false
      const handle = async (name, context) => {
        const { content, fields } = context.getMessage()
        runs.push(name)
        channels.add(context.getChannelRef())
        if (name === 'other') await until(() => hasFailed)
        else if (!fields.redelivered) {
          // The application has kept the channel of its first event.
          const [channel] = channels
          await new Promise((resolve) => channel.publish(`${scene.queue}.missing`, '', content, {}, resolve))
          hasFailed = true
        }
        settle(context, 'ack')
      }
      const transport = scene.fenbu({ noAck: false })
      await scene.serve(transport, [[EventPattern('mail'), handle]])
      const client = await scene.client()
      for (const name of ['other', 'copied']) await client.emit('mail', name)
      await until(() => countersOf(transport).handled === 2)
      assert.deepEqual(runs, ['other', 'copied', 'copied'])
      assert.equal(channels.size, 1)
    },

    async 'does not repeat an event whose handler has dealt with a failed publish in its callback'(scene) {
      const failures = []
      const handle = async (_, context) => {
        const [channel, { content }] = [context.getChannelRef(), context.getMessage()]
        failures.push(
          await new Promise((done) => channel.publish(`${scene.queue}.missing`, '', content, {}, done)),
        )
      }
      const transport = scene.fenbu()
      await scene.serve(transport, [[EventPattern('mail'), handle]])
      await (await scene.client()).emit('mail')
      await until(() => countersOf(transport).handled === 1 || failures.length > 1)
      assert.deepEqual(
        failures.map(({ code }) => code),
        ['MQ_NOT_FOUND'],
      )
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
      assert.deepEqual(answers.flat(), [notFound, notFound, INTERNAL, INTERNAL])
    },

    async 'fails a request if a subclass of RemoteErrorFilter drops the reply'(scene) {
      const filters = [overriding(drop), afterReport(drop), overriding(async (inherited) => drop(inherited))]
      const answers = await onBoth(scene, (transport) => answersBehind(scene, transport(), filters))
      assert.deepEqual(answers.flat(), Array(6).fill(INTERNAL))
    },

    async 'sends the reply that a subclass of RemoteErrorFilter returns or replaces'(scene) {
      const recover = (inherited) => inherited().pipe(rxjs.catchError(({ statusCode }) => [statusCode]))
      const filters = [
        overriding((inherited) => inherited()),
        overriding(recover),
        afterReport(recover),
        afterReport((inherited) => rxjs.lastValueFrom(recover(inherited))),
        afterReport((inherited) => drop(inherited) ?? rxjs.of(404)),
        afterReport(() => 404),
        afterReport((inherited) => drop(inherited) ?? 404),
        afterReport((inherited) => inherited()),
      ]
      const answers = await onBoth(scene, (transport) => answersBehind(scene, transport(), filters))
      const [value, stream] = answers.pop()
      assert.deepEqual(answers.flat(), [notFound, notFound, ...Array(12).fill(404)])
      assert.deepEqual(value, notFound)
      // Some versions of Nest hide the error with which an async filter ends a stream.
      assert.deepEqual(stream, stream.error?.statusCode ? notFound : INTERNAL)
    },

    async 'fails a request if a field or another filter drops the reply of RemoteErrorFilter'(scene) {
      class WithField extends RemoteErrorFilter {
        catch = async (error, host) => void super.catch(error, host)
      }
      const delegating = [RemoteErrorFilter, overriding((inherited) => inherited())].map((Filter) => ({
        catch: async (error, host) => void new Filter().catch(error, host),
      }))
      const answers = await answersBehind(scene, scene.fenbu(), [WithField, ...delegating])
      assert.deepEqual(answers.flat(), Array(6).fill(INTERNAL))
    },

    async 'retries an event behind an async subclass of RemoteErrorFilter'(scene) {
      const error = remote('SOLD_OUT')
      const dead = []
      const onDead = (reason, { attempt }) => dead.push(reason, attempt)
      await scene.serve(scene.fenbu({ onDead }), [
        [EventPattern('job'), common.UseFilters(afterReport(drop)), () => Promise.reject(error)],
      ])
      await (await scene.client()).emit('job')
      await until(() => dead.length)
      assert.deepEqual(dead, [error, 3])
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
