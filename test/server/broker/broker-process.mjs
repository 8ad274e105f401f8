// A message broker as a process of its own: `node broker-process.mjs <folder> [port]` prints its port and serves until it is
// killed, or until its parent exits. Runs what `tsc -b` built.
import { startServer } from '../../../dist/server/index.js'

const [folder, port = '0'] = process.argv.slice(2)
const server = await startServer({ data: `${folder}/data`, port: Number(port), only: ['mq'] })
server.onDeath((error) => {
  console.error(error)
  process.exit(1)
})
process.stdin.on('end', () => process.exit(0)).resume()
console.log(`listening on port ${server.port}`)
