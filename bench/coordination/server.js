// A server under test: `node server.js <data folder> <port> [<all members>]` serves until SIGTERM.

import { startServer } from 'fenbu/server'
import { reportStops } from '../harness/stops.js'

const [data, port, members] = process.argv.slice(2)
// Members that are struck by the bench are no news.
const cluster = members && { members: members.split(','), onProblem: () => undefined }
const server = await startServer({
  data,
  port: Number(port),
  // All clients are on this machine.
  maxConnections: 12_000,
  maxConnectionsPerPeer: 12_000,
  ...(cluster && { cluster }),
})
reportStops()
process.channel?.unref()
process.once('SIGTERM', () => server.close())
console.log(`listening on port ${server.port}`)
