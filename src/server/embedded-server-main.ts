import { parentPort, workerData } from 'node:worker_threads'
import { FenbuError } from '../platform/base/index.ts'
import type { FromEmbedded, SerializedError, ToEmbedded } from './embedded-server.ts'
import type { ServerOptions } from './options.ts'
import type { StandaloneServer } from './standalone-server.ts'
import { startServer } from './start-server.ts'

// Entry point of an embedded server's thread: starts the server, posts its address, and closes it on request.

const port = parentPort!

// No top-level await: a bundled application runs this as a CommonJS script.
serve().catch((error) => post({ type: 'refused', error: serializeError(error) }))

async function serve(): Promise<void> {
  const server = await startServer(workerData as ServerOptions)
  port.on('message', (message: ToEmbedded) => {
    if (message === 'close') void server.close().then(() => port.close())
    else post({ type: 'activity', activity: (server as StandaloneServer).mq?.activityAfter(message.skipMs) })
  })
  server.onDeath((error) => post({ type: 'died', error: serializeError(error) }))
  const { url, host, port: at, amqpPort, managementPort } = server
  post({ type: 'ready', url, host, port: at, amqpPort, managementPort })
}

function post(message: FromEmbedded): void {
  port.postMessage(message)
}

function serializeError(error: unknown): SerializedError {
  if (error instanceof FenbuError) return { code: error.code, outcome: error.outcome, message: error.message }
  return { code: 'SERVER_START_FAILED', outcome: 'not-executed', message: String(error) }
}
