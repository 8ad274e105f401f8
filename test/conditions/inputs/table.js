// A server with a heap of 256 MiB handles an input just below its limit, and restarts on it. It refuses one just
// above the limit, and keeps running.
//
// `send(server, size)` of a row delivers the input, and rejects if it is refused. `below` and `above` are the sizes,
// and `refusal` matches the error. `stored(server)` returns the size that the server holds. A row with `atStart`
// starts the server in `send`. `flags` and `heapMib` configure the server.
import assert from 'node:assert/strict'
import { closing } from '../cell.js'
import { SmallServer } from './small-server.js'

export const isPlace = ({ isInput, id, name }) =>
  isInput && id.startsWith('server ') && /^(?:max[A-Z]\w*|definitions|users)$/.test(name)

export const reasons = {
  'it limits what connected clients hold, not an input; docs/reference/known-defects.md covers the defaults':
    [
      'server BrokerOptionsInput.maxChannels',
      'server BrokerOptionsInput.maxClientObjects',
      'server BrokerOptionsInput.maxUnacknowledged',
      'server CoordinationServerOptions.maxAllWatchBytes',
      'server CoordinationServerOptions.maxSessions',
      'server CoordinationServerOptions.maxWatchBytes',
      'server ServerOptions.maxConnections*',
    ],
  'it limits files, or buffers outside the heap': [
    'server ConnectionLimits.maxUnsentBytes',
    'server LogStream.read(maxBytes)',
    'server ServerOptions.maxLogBytes',
    'server WriteAheadLogOptions.*',
  ],
}

export const conditionsOf = (row) => ['below', 'above'].filter((side) => side in row)

export async function check(row, side) {
  const server = closing(new SmallServer(row))
  if (!row.atStart) await server.start()

  if (side === 'above') {
    await assert.rejects(row.send(server, row.above), ({ code, message }) => {
      assert.match(`${code} ${message}`, row.refusal)
      return true
    })
    if (row.atStart) await server.start()
    await server.request('PUT vhosts/afterwards', {})
    await server.request('DELETE vhosts/afterwards')
    if (row.stored) assert.equal(await row.stored(server), 0)
    return
  }

  await row.send(server, row.below)
  await server.restart()
  if (row.stored) assert.equal(await row.stored(server), row.below)
}
