import assert from 'node:assert/strict'
import { onBoth, until } from './scene.js'

/** Tests in which the same controllers run on `Transport.RMQ` and on `FenbuTransport`. */
export function comparison({ common, microservices, rxjs }) {
  const { EventPattern, MessagePattern, RmqRecordBuilder, RpcException, Transport } = microservices

  const requests = {
    echo: [(data) => data],
    promise: [async () => 'later'],
    undefined: [() => undefined],
    nothing: [() => null],
    zero: [() => 0],
    date: [() => ({ at: new Date(0), bytes: Buffer.from('ab'), large: 2 ** 60 })],
    record: [() => new RmqRecordBuilder({ n: 1 }).setOptions({ headers: { a: 'b' } }).build()],
    records: [() => rxjs.of(new RmqRecordBuilder(1).build(), new RmqRecordBuilder(2).build())],
    empty: [() => rxjs.EMPTY],
    values: [() => rxjs.of(1, undefined, 3)],
    many: [() => rxjs.range(0, 500)],
    spaced: [() => rxjs.interval(2).pipe(rxjs.take(5))],
    broken: [
      () =>
        rxjs.concat(
          [1, 2],
          rxjs.throwError(() => new RpcException('broken')),
        ),
    ],
    error: [() => Promise.reject(new Error('secret'))],
    refusal: [() => Promise.reject(new RpcException({ code: 7 }))],
    guarded: [common.UseGuards({ canActivate: (context) => context.getType() !== 'rpc' }), () => 'secret'],
    piped: [common.UsePipes({ transform: () => 'converted' }), (data) => data],
    mapped: [
      common.UseInterceptors({ intercept: (_, next) => next.handle().pipe(rxjs.map((value) => [value])) }),
      () => 1,
    ],
    intercepted: [common.UseInterceptors({ intercept: (_, next) => next.handle() }), async () => undefined],
    filtered: [common.UseFilters({ catch: () => rxjs.of('caught') }), () => Promise.reject(new Error())],
  }

  const sharesQueue = (queueOptions) => async (scene) => {
    const attempts = []
    const old = await scene.serve(scene.rmq({ queueOptions }), [[MessagePattern('who'), () => 'old']])
    await scene.serve(scene.fenbu(queueOptions), [
      [MessagePattern('who'), () => 'new'],
      [EventPattern('fails'), () => Promise.reject(attempts.push('failed'))],
    ])
    const client = await scene.client({ queueOptions })
    const servers = new Set()
    await until(async () => servers.add(...(await client.send('who'))).size === 2)
    assert.deepEqual([...servers].sort(), ['new', 'old'])

    await old.close()
    await client.emit('fails')
    await scene.take(1)
    assert.equal(attempts.length, 3)
  }

  return {
    async 'answers requests as Transport.RMQ does'(scene) {
      const methods = [
        ...Object.entries(requests).map(([pattern, parts]) => [MessagePattern(pattern), ...parts]),
        [MessagePattern({ role: 'math', cmd: 'sum' }), (_, context) => context.getPattern()],
        [MessagePattern(7), () => 'seven'],
        [MessagePattern('rmq', Transport.RMQ), () => 'registered'],
        [MessagePattern('tcp', Transport.TCP), () => 'registered'],
        [EventPattern('joined'), () => 1],
        [EventPattern('joined'), () => 2],
      ]
      const patterns = [
        ...Object.keys(requests),
        { cmd: 'sum', role: 'math' },
        7,
        '7',
        'rmq',
        'tcp',
        'joined',
        'scoped',
        'unknown',
      ]
      const answers = await onBoth(scene, async (transport) => {
        const scoped = scene.controller([[MessagePattern('scoped'), (data) => data]], {
          scope: common.Scope.REQUEST,
        })
        await scene.serve(transport(), methods, scoped)
        const client = await scene.client()
        return await Promise.all(
          patterns.map((pattern) => client.send(pattern, { text: '订单', large: 2 ** 60 })),
        )
      })
      assert.deepEqual(answers[patterns.indexOf('many')], [...Array(500).keys()])
      assert.deepEqual(answers[patterns.indexOf('guarded')], [
        { error: { status: 'error', message: 'Forbidden resource' } },
      ])
    },

    async 'gives handlers the same headers and properties'(scene) {
      const headers = {
        text: 'a',
        large: 2 ** 40,
        bytes: Buffer.from('b'),
        nested: { list: [1, { c: true }] },
        at: { '!': 'timestamp', value: 5 },
      }
      const [[record]] = await onBoth(scene, async (transport) => {
        const describe = (_, context) => {
          const { fields, properties, content } = context.getMessage()
          const varying = { consumerTag: undefined, correlationId: undefined, replyTo: undefined }
          return { ...fields, ...properties, ...varying, data: JSON.parse(content).data }
        }
        await scene.serve(transport(), [[MessagePattern('describe'), describe]])
        const client = await scene.client()
        const options = { headers, priority: 3, messageId: 'm1', expiration: 600_000 }
        return [
          await client.send('describe', new RmqRecordBuilder('x').setOptions(options).build()),
          await client.send('describe'),
        ]
      })
      assert.deepEqual(record.headers.nested, headers.nested)
    },

    async 'passes the messages of other producers to a handler without a pattern'(scene) {
      const bodies = ['{"id":7}', '{"data":1}', '[1]', 'text', 'null', '']
      const received = await onBoth(scene, async (transport) => {
        const calls = []
        await scene.serve(transport(), [
          [EventPattern(), (data, context) => calls.push([data, context.getPattern()])],
        ])
        const channel = await scene.channel()
        for (const body of bodies) channel.sendToQueue(scene.queue, Buffer.from(body))
        await until(() => calls.length === bodies.length)
        return calls
      })
      assert.deepEqual(received[0], [{ id: 7 }, undefined])
    },

    async 'uses a custom serializer and deserializer in the same way'(scene) {
      const options = {
        headers: { nested: { a: 1 }, at: { '!': 'timestamp', value: 5 } },
        contentType: 'text/plain',
        deliveryMode: true,
        CC: 'audit',
      }
      const serializer = { serialize: (packet) => ({ wrapped: packet, options }) }
      const deserializer = {
        deserialize: async (data, { type, correlationId }) => ({ pattern: type, data, id: correlationId }),
      }
      const [body] = await onBoth(scene, async (transport) => {
        await scene.serve(transport({ serializer, deserializer }), [[MessagePattern('echo'), (data) => data]])
        const channel = await scene.channel()
        const { queue: replyTo } = await channel.assertQueue(`${scene.queue}.replies`)
        channel.sendToQueue(scene.queue, Buffer.from('no JSON'), {
          type: 'echo',
          correlationId: 'c1',
          replyTo,
        })
        const [{ content, properties }] = await scene.take(1, 'replies')
        return [JSON.parse(content), properties]
      })
      assert.deepEqual(body, { wrapped: { response: 'no JSON', isDisposed: true } })
    },

    async "settles by hand, also after the handler has returned, with the queue's dead-letter exchange"(
      scene,
    ) {
      const queueOptions = {
        arguments: { 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': `${scene.queue}.own` },
      }
      const calls = [['ack'], ['nack'], ['reject'], ['nack', false, false], ['reject', false]]
      await onBoth(scene, async (transport) => {
        const runs = []
        const handle = ({ call: [method, ...args], isLate }, context) => {
          const channel = context.getChannelRef()
          const message = context.getMessage()
          const settle = () => {
            runs.push(`${message.content} ${message.fields.redelivered}`)
            if (message.fields.redelivered) channel.ack(message)
            else channel[method](message, ...args)
          }
          if (isLate) setImmediate(settle)
          else settle()
        }
        await scene.take(0, 'own')
        await scene.serve(transport({ noAck: false, ...queueOptions }, { noAck: false, queueOptions }), [
          [EventPattern('job'), handle],
        ])
        const client = await scene.client({ queueOptions })
        for (const call of calls)
          for (const isLate of [false, true]) await client.emit('job', { call, isLate })

        await until(() => runs.length === 14)
        const dead = await scene.take(4, 'own')
        return [
          runs.sort(),
          dead
            .map(({ content, properties }) => `${content} ${properties.headers['x-death'][0].reason}`)
            .sort(),
        ]
      })
    },

    'shares a default queue with an old server': sharesQueue({}),
    'shares a non-durable queue with an old server': sharesQueue({ durable: false }),
    'shares a quorum queue with an old server': sharesQueue({ arguments: { 'x-queue-type': 'quorum' } }),
  }
}
