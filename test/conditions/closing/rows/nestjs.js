import { Consume, FenbuModule, Provide } from 'fenbu/nestjs'
import { FenbuTransport } from 'fenbu/nestjs/microservices'
import { given } from '../../cell.js'
import { providerOf, startNest } from '../../setups/nestjs.js'
import { applicationPool, ignore, NAME, onEach } from '../setups.js'

export const rows = {
  ...onEach(['amqp'], 'the transport', {
    covers: ['nestjs FenbuTransport.close'],
    conditions: ['idle'],
    async open(url) {
      const transport = new FenbuTransport({ url, queue: NAME })
      await new Promise((resolve, reject) => transport.listen((error) => (error ? reject(error) : resolve())))
      return { handle: transport }
    },
  }),
  ...onEach(['fenbu'], 'FenbuModule', {
    needs: ['postgres'],
    conditions: ['idle'],
    // The announcements of the services, and the poll of the workflows.
    waitsMs: 4_000,
    async open(url, network) {
      const provider = providerOf(ignore)
      Provide(NAME, { methods: ['run'] })(provider)
      const pool = await applicationPool(await network.to(given.postgres))
      const root = FenbuModule.forRoot({ url, registry: { cacheFolder: false }, workflows: { client: pool } })
      return { handle: await startNest([root], [provider, providerOf(ignore, Consume(NAME))]) }
    },
  }),
}
