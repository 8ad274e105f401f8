import assert from 'node:assert/strict'
import { UseGuards } from '@nestjs/common'
import { FenbuModule, Schedule } from 'fenbu/nestjs'
import { forEach, until } from '../../cell.js'
import { openTransport, providerOf, serveInNest, startNest } from '../../setups/nestjs.js'
import { openKysely } from '../../setups/sql.js'
import { awaited, decline, listener, plain } from '../kinds.js'

const succeed = () => 'done'
const ROOT = { url: 'embedded:' }

async function requesting(handler, options, prepare) {
  const { transport, request } = await openTransport(handler, options)
  prepare?.(transport)
  return async () => assert.deepEqual(await request(1), { response: 'done', isDisposed: true })
}

/** The hooks run around the reply, so their failure shows only in the fate of an event. */
const aroundEvents = (method) => async (fn) => {
  let failure
  const { transport, emit } = await openTransport(succeed, {
    onDead: (error) => {
      failure = error
    },
  })
  transport[method](fn)
  const counters = () => transport.unwrap().status.consumers[0]
  return async () => {
    const { handled, dead } = counters()
    await emit(1)
    await until('end of the event', () => counters().handled + counters().dead > handled + dead)
    if (counters().dead > dead) throw failure
  }
}

export const rows = {
  ...forEach([false, true], (pipeline) => ({
    [`@Provide with pipeline ${pipeline}`]: awaited([], async (fn) => {
      const { service } = await serveInNest(fn, { root: { pipeline } })
      return () => service.run()
    }),
    [`@Consume with pipeline ${pipeline}`]: awaited([], async (fn) => {
      const { queue } = await serveInNest(fn, { root: { pipeline } })
      return () => queue.request(1)
    }),
  })),
  guard: awaited(
    [],
    async (canActivate) => {
      const { service } = await serveInNest(succeed, {
        root: { pipeline: true },
        decorators: [UseGuards({ canActivate })],
      })
      return () => service.run()
    },
    { good: () => true },
  ),
  'onDead of @Consume': listener([], 'onDead', async (onDead) => {
    const { queue } = await serveInNest(decline, { consume: { onDead } })
    return () => queue.send(1)
  }),
  '@Schedule': {
    effect: 'none',
    async open(fn) {
      const workflows = { client: (await openKysely()).db }
      await startNest(
        [FenbuModule.forRoot({ ...ROOT, workflows })],
        [providerOf(fn, Schedule('report', '* * * * * *'))],
      )
      return () => {}
    },
  },
  'useFactory of the root': awaited(
    ['nestjs FenbuModuleAsyncOptions.useFactory'],
    (useFactory) => async () => (await startNest([FenbuModule.forRootAsync({ useFactory })])).close(),
    { good: () => ROOT },
  ),
  'useFactory of a feature': awaited(
    ['nestjs FenbuOptionsFactory.useFactory'],
    (useFactory) => async () => {
      const feature = FenbuModule.forFeature({ queues: [{ name: 'mails', useFactory }] })
      await (await startNest([FenbuModule.forRoot(ROOT), feature])).close()
    },
    // Nest's injector itself fails on an error whose getters throw.
    { good: () => ({}), conditions: ['throws', 'rejects'] },
  ),
  'handler of the transport': awaited([], requesting, { good: succeed }),
  'onDead of the transport': listener(
    [],
    'onDead',
    async (onDead) => (await openTransport(decline, { onDead })).emit,
  ),
  deserializer: awaited([], (deserialize) => requesting(succeed, { deserializer: { deserialize } }), {
    good: (packet) => packet,
  }),
  serializer: plain(
    [],
    'serializer.serialize',
    (packet) => packet,
    (fn) =>
      // Without a reply for the error, the requester would only time out.
      requesting(succeed, { serializer: { serialize: (packet) => (packet.err ? packet : fn(packet)) } }),
  ),
  'start hook': awaited(
    ['nestjs FenbuTransport.setOnProcessingStartHook(hook)'],
    aroundEvents('setOnProcessingStartHook'),
    { good: (_id, _context, run) => run() },
  ),
  'end hook': listener(
    ['nestjs FenbuTransport.setOnProcessingEndHook(hook)'],
    'setOnProcessingEndHook',
    aroundEvents('setOnProcessingEndHook'),
    { throwFails: true },
  ),
}
