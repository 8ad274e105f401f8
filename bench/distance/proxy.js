// A TCP proxy that delays the engine's replies by a whole round trip, which a client cannot tell from half of it in each direction.
import { connect, createServer } from 'node:net'

const [port, delayMs] = process.argv.slice(2).map(Number)

const server = createServer({ noDelay: true }, (client) => {
  const engine = connect({ host: '127.0.0.1', port, noDelay: true })
  client.on('error', () => engine.destroy()).pipe(engine)
  engine.on('error', () => client.destroy())

  // Timers of the same duration fire in the order of their creation.
  engine.on('data', (data) => setTimeout(() => client.write(data), delayMs))
  engine.on('end', () => setTimeout(() => client.end(), delayMs))
})
server.listen(0, '127.0.0.1', () => process.send(server.address().port))
process.on('disconnect', () => server.close())
