import assert from 'node:assert/strict'
import { openTransport } from '../../setups/nestjs.js'
import { blockingWork, TIMEOUT_MS } from '../setups.js'

export const rows = {
  'a handler of the transport': {
    covers: ['nestjs FenbuTransportOptions.handlerTimeoutMs'],
    conditions: ['timeout'],
    async open() {
      const work = blockingWork()
      const { emit, deadLetter } = await openTransport(work.run, { handlerTimeoutMs: TIMEOUT_MS })
      async function call() {
        await emit(1)
        assert.match(JSON.stringify((await deadLetter()).context.headers), new RegExp(`${TIMEOUT_MS} ms`))
      }
      return { ...work, call, codes: [] }
    },
  },
}
