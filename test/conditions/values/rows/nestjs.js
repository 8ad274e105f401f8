import { openTransport, serveInNest } from '../../setups/nestjs.js'
import { BINARY, carrier, JSON_TEXT, UNCHECKED_JSON } from '../kinds.js'

const echo = () => serveInNest((value) => value, { root: { pipeline: true } })

export const rows = {
  '@Provide': carrier([], BINARY, async () => (await echo()).service.run),
  '@Consume': carrier([], JSON_TEXT, async () => {
    const { queue } = await echo()
    return (value) => queue.request(value)
  }),
  // Replies are written as `Transport.RMQ` writes them.
  'reply of the transport': carrier(
    [],
    { ...UNCHECKED_JSON, 'a bigint': 'Internal server error' },
    async () => {
      let reply
      const { request } = await openTransport(() => reply)
      return async (value) => {
        reply = value
        const { response, err } = await request(1)
        return response ?? { field: err.message }
      }
    },
  ),
}
