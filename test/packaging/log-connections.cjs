// Preloaded by `quick-tests.deep.test.ts`: logs the address and the port of each outgoing TCP connection, and its origin.
const { subscribe } = require('node:diagnostics_channel')
const { appendFileSync } = require('node:fs')

const log = process.env.CONNECTIONS_LOG

subscribe('net.client.socket', ({ socket }) => {
  const test = globalThis[Symbol.for('expect-global')]?.getState()
  const origin = test ? `${test.testPath} > ${test.currentTestName}` : process.argv.join(' ')
  socket.on('connectionAttempt', (address, port) => {
    // A Unix socket has no port.
    if (port !== undefined) appendFileSync(log, `${JSON.stringify({ address, port, origin })}\n`)
  })
})
