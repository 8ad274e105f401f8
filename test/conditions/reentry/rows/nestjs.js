import { Consume, FenbuModule, Provide } from 'fenbu/nestjs'
import { rows as callbacks } from '../../callbacks/rows/nestjs.js'
import { forEach, given, uniqueName } from '../../cell.js'
import { rows as handles } from '../../closing/rows/nestjs.js'
import { openApp } from '../../setups/app.js'
import { openTransport, providerOf, startNest } from '../../setups/nestjs.js'
import { fromCallbacks, fromClosing } from '../borrowed.js'
import { owned } from '../owners.js'

export const rows = {
  ...fromCallbacks(callbacks, { 'start hook': { isCutOff: true }, 'end hook': { isCutOff: true } }),
  ...fromClosing(handles),
  ...forEach(['@Consume', '@Provide'], (decorator) => ({
    [`a method with ${decorator}`]: owned({
      calls: ['trigger'],
      drains: ['nest.close'],
      async open(method, drainTimeoutMs) {
        const name = uniqueName()
        const app = await openApp()
        const provider = providerOf(method)
        Provide(name, { methods: ['run'] })(provider)
        const nest = await startNest(
          [
            FenbuModule.forRoot({
              url: given.sharedServer.url,
              registry: { cacheFolder: false },
              drainTimeoutMs,
            }),
          ],
          [provider, providerOf(method, Consume(name))],
        )
        const call = () => app.service(name, { timeoutMs: 100_000 }).run()
        return { nest, trigger: decorator === '@Provide' ? call : () => app.queue(name).send(1) }
      },
    }),
  })),
  'a handler that uses its transport': owned({
    calls: ['trigger'],
    drains: ['transport.close'],
    async open(handler, drainTimeoutMs) {
      const { transport, emit } = await openTransport(handler, { mq: { drainTimeoutMs } })
      return { transport, trigger: () => emit(1) }
    },
  }),
}
