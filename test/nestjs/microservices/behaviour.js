import assert from 'node:assert/strict'
import { countersOf, INTERNAL, until } from './scene.js'

/** Tests of the behaviour that `Transport.RMQ` lacks. */
export function behaviour({ common, core, microservices, rxjs }) {
  const { EventPattern, MessagePattern, RpcException } = microservices
  const fail = () => {
    throw new RpcException('out of stock')
  }
  const failLater = () => rxjs.timer(5).pipe(rxjs.map(fail))
  const errorsOf = (messages) => messages.map(({ properties }) => properties.headers['fenbu-error'])

  return {
    async 'serves in a hybrid application'(scene) {
      const app = scene.keep(
        await core.NestFactory.create(scene.module([[MessagePattern('echo'), (data) => data]]), {
          logger: false,
        }),
      )
      const transport = scene.fenbu()
      app.connectMicroservice(transport)
      await app.startAllMicroservices()
      await app.init()
      assert.deepEqual(await (await scene.client()).send('echo', 1), [1])
      await scene.close()
      assert.equal(countersOf(transport), undefined)
    },

    async 'lets 99 handlers call their own service at once'(scene) {
      const client = await scene.client()
      let running = 0
      const outer = async (data) => {
        running++
        await until(() => running === 99)
        return (await client.send('inner', data))[0]
      }
      await scene.serve(scene.fenbu(), [
        [MessagePattern('outer'), outer],
        [MessagePattern('inner'), (data) => data],
      ])
      const numbers = [...Array(99).keys()]
      assert.deepEqual((await Promise.all(numbers.map((each) => client.send('outer', each)))).flat(), numbers)
    },

    async 'retries and dead-letters an event if any handler or Observable fails'(scene) {
      const transport = scene.fenbu({ noAck: false })
      const scoped = [
        [EventPattern('scoped'), () => rxjs.EMPTY],
        [EventPattern('scoped'), failLater],
      ]
      await scene.serve(
        transport,
        [
          [EventPattern('throws'), fail],
          [EventPattern('observable'), () => rxjs.concat([1], failLater())],
          [EventPattern('several'), () => rxjs.EMPTY],
          [EventPattern('several'), failLater],
          [EventPattern('several'), () => 1],
          [EventPattern('scoped'), () => 1],
        ],
        scene.controller(scoped, { scope: common.Scope.REQUEST }),
      )
      const client = await scene.client()
      for (const pattern of ['throws', 'observable', 'several', 'scoped']) await client.emit(pattern)
      assert.deepEqual(errorsOf(await scene.take(4)), Array(4).fill('out of stock'))
      await until(() => countersOf(transport).retried === 8)
    },

    async 'follows the first of ack, nack and reject, also if the handler then throws'(scene) {
      const runs = []
      const handle = ([name, method, ...args], context) => {
        runs.push(name)
        if (method !== 'nack' || !context.getMessage().fields.redelivered)
          context.getChannelRef()[method](context.getMessage(), ...args)
        context.getChannelRef().ack(context.getMessage())
        fail()
      }
      await scene.serve(scene.fenbu(), [[EventPattern('job'), handle]])
      const client = await scene.client()
      for (const call of [
        ['a', 'ack'],
        ['b', 'reject', false],
        ['c', 'nack'],
        ['d', 'ack', true],
      ])
        await client.emit('job', call)
      assert.deepEqual((await scene.take(2)).map(({ content }) => JSON.parse(content).data[0]).sort(), [
        'b',
        'd',
      ])
      await until(() => runs.length >= 7)
      assert.equal(runs.sort().join(''), 'abccddd')
    },

    async 'answers a failed request without a retry, and needs no ack for it'(scene) {
      const transport = scene.fenbu({ noAck: false })
      await scene.serve(transport, [
        [MessagePattern('fails'), fail],
        [MessagePattern('bigint'), () => 1n],
        [MessagePattern('gap'), () => rxjs.of(1, 2n, 3, 4)],
        [MessagePattern('filter'), common.UseFilters({ catch: () => assert.fail('broken filter') }), fail],
      ])
      const client = await scene.client()
      assert.deepEqual(await client.send('fails'), [{ error: { status: 'error', message: 'out of stock' } }])
      assert.deepEqual(await client.send('bigint'), [INTERNAL])
      assert.deepEqual(await client.send('gap'), [1, INTERNAL])
      assert.deepEqual(await client.send('filter'), [INTERNAL])
      await until(() => countersOf(transport).handled === 4)
    },

    async 'applies handlerTimeoutMs to requests, endless Observables and missing acks'(scene) {
      let isUnsubscribed = false
      await scene.serve(scene.fenbu({ noAck: false, handlerTimeoutMs: 20 }), [
        [MessagePattern('hangs'), () => new Promise(() => {})],
        [
          MessagePattern('endless'),
          () => rxjs.interval(1).pipe(rxjs.finalize(() => (isUnsubscribed = true))),
        ],
        [EventPattern('forgotten'), () => {}],
      ])
      const client = await scene.client()
      assert.deepEqual(await client.send('hangs'), [INTERNAL])
      assert.deepEqual((await client.send('endless')).at(-1), INTERNAL)
      await until(() => isUnsubscribed)
      await client.emit('forgotten')
      assert.match(errorsOf(await scene.take(1))[0], /MQ_HANDLER_TIMEOUT/)
    },

    async 'keeps a malformed or unknown event, and answers a malformed request'(scene) {
      const transport = scene.fenbu()
      await scene.serve(transport, [])
      const channel = await scene.channel()
      const bodies = ['', 'null', '{', '{"data":1}', '{"pattern":"unknown"}']
      for (const body of bodies) channel.sendToQueue(scene.queue, Buffer.from(body))
      assert.deepEqual((await scene.take(5)).map(({ content }) => `${content}`).sort(), bodies)
      assert.equal(countersOf(transport).retried, 0)

      const client = await scene.client({ serializer: { serialize: () => ({ other: 'format' }) } })
      assert.match((await client.send('any'))[0].error.message, /cannot be decoded/)
    },

    async 'fails the start if the queue has other options'(scene) {
      const client = await scene.client({ queueOptions: { durable: false, maxPriority: 5 } })
      await assert.rejects(scene.serve(scene.fenbu(), []), {
        code: 'MQ_PRECONDITION_FAILED',
        message: /durable/,
      })
      await scene.serve(scene.fenbu({ declare: false }), [[MessagePattern('echo'), (data) => data]])
      assert.deepEqual(await client.send('echo', 1), [1])
    },

    async 'waits for running requests and late acks when it closes'(scene) {
      const pending = []
      const server = await scene.serve(scene.fenbu({ noAck: false }), [
        [MessagePattern('slow'), () => new Promise((resolve) => pending.push(resolve))],
        [
          EventPattern('late'),
          (_, context) => pending.push(() => context.getChannelRef().ack(context.getMessage())),
        ],
      ])
      const client = await scene.client()
      const channel = await scene.channel()
      const answer = client.send('slow')
      await client.emit('late')
      await until(() => pending.length === 2)

      const closed = server.close()
      await until(async () => (await channel.checkQueue(scene.queue)).consumerCount === 0)
      for (const finish of pending) finish('done')
      await closed
      assert.deepEqual(await answer, ['done'])
      assert.equal(await channel.get(scene.queue), false)
    },

    async 'leaves a request that outlasts the drain to the next server'(scene) {
      const transport = scene.fenbu({ mq: { drainTimeoutMs: 0 } })
      const server = await scene.serve(transport, [[MessagePattern('slow'), () => rxjs.NEVER]])
      const answer = (await scene.client()).send('slow')
      await until(() => countersOf(transport).running === 1)
      await server.close()
      await scene.serve(scene.fenbu(), [[MessagePattern('slow'), () => 'next']])
      assert.deepEqual(await answer, ['next'])
    },

    async 'calls the hooks of instrumentation around each attempt'(scene) {
      const steps = []
      const transport = scene.fenbu({ retryDelaysMs: [1] })
      await scene.serve(transport, [[EventPattern('job'), () => fail(steps.push('handler'))]])
      transport.strategy.setOnProcessingStartHook(
        (_, context, run) => void run(steps.push(context.getPattern())),
      )
      transport.strategy.setOnProcessingEndHook(() => steps.push('end'))
      await (await scene.client()).emit('job')
      await scene.take(1)
      assert.equal(steps.join(), 'job,handler,end,job,handler,end')
    },
  }
}
