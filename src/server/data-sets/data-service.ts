import { dataProtocol, mapProtocol } from '../../kv/protocol.ts'
import {
  type Connection,
  type ConnectionHandler,
  hostError,
  type PrefacedProtocol,
  type Service,
} from '../../platform/host/index.ts'

interface Acceptor {
  /** Returns the handler of the frames after the preface. */
  accept(connection: Connection): ConnectionHandler
}

/** The protocol of data sets, for a listener. After its preface, a connection is paused until `server` has resolved. */
export function dataService(server: () => Promise<Acceptor>): Service {
  return lazyService(dataProtocol, server)
}

/** The protocol of the byte map on a server that cannot offer it. A connection's first requests fail, and it is closed. */
export function refusingMapService(reason: string): Service {
  return lazyService(mapProtocol, async () => {
    const { readMapFrame, writeMapFrame } = await import('../../protocols/data-sets/index.ts')
    const failure = { type: 'failed', code: 'KV_REFUSED', outcome: 'not-executed', message: reason } as const
    return {
      accept: (connection) => ({
        frame: (bytes, start, end) =>
          writeMapFrame(connection.writer, { ...failure, id: readMapFrame(bytes, start, end).id }),
        batchEnd: () => connection.end(),
        drain: () => connection.end(),
        closed: () => undefined,
      }),
    }
  })
}

function lazyService(protocol: PrefacedProtocol, server: () => Promise<Acceptor>): Service {
  return {
    protocol,
    recognises: protocol.recognises,
    accept(connection) {
      let handler: ConnectionHandler | undefined
      const greeted = (opened: Acceptor): void => {
        handler = opened.accept(connection)
        connection.resume()
      }
      return {
        frame(bytes, start, end) {
          if (handler) return handler.frame(bytes, start, end)
          if (!protocol.isPreface(bytes, start, end))
            throw hostError(
              'HOST_FRAME_INVALID',
              `a ${protocol.name} connection must begin with its preface, version 1`,
            )
          connection.pause()
          // The server reports its own failure to open.
          server().then(greeted, () => connection.destroy())
        },
        batchEnd: () => handler?.batchEnd?.(),
        writable: () => handler?.writable?.(),
        drain: () => (handler ? handler.drain?.() : connection.end()),
        closed: (reason) => handler?.closed(reason),
      }
    },
  }
}
