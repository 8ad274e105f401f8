import assert from 'node:assert/strict'
import { openTransport, serveInNest } from '../../setups/nestjs.js'

export const rows = {
  '@Provide and @Consume': {
    async open() {
      const { queue, service } = await serveInNest((name) => name, { root: { pipeline: true } })
      async function run(name, signal) {
        assert.equal(await service.with({ signal }).run(name), name)
        assert.equal(await queue.request(name, { signal }), name)
      }
      return { run }
    },
  },
  'the transport': {
    async open() {
      const { request } = await openTransport((name) => name)
      return { run: async (name) => assert.equal((await request(name)).response, name) }
    },
  },
}
