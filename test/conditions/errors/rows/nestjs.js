import { reportOf, until } from '../../cell.js'
import { openTransport, serveInNest } from '../../setups/nestjs.js'

const withDeserializer = (deserialize) => openTransport(() => 1, { deserializer: { deserialize } })

export const rows = {
  "Nest's logger": {
    async read(fail) {
      const lines = []
      const logger = { log() {}, warn() {}, error: (...line) => lines.push(line) }
      const { queue } = await serveInNest(fail, { logger })
      await queue.send(1)
      return until('line', () => lines[0])
    },
  },
  'dead letter of the transport': {
    async read(fail) {
      const { emit, deadLetter } = await withDeserializer(fail)
      await emit(1)
      return (await deadLetter()).context.headers['fenbu-error']
    },
  },
  'warning of the transport': {
    read: async (fail) => (await withDeserializer(fail)).request(1).then(() => reportOf('FenbuConsumer')),
  },
  'caller of the transport': {
    isPrivate: true,
    says: /Internal server error/,
    read: async (fail) => (await openTransport(fail)).request(1),
  },
}
