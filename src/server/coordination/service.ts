import type { ConnectionHandler, Service } from '../../platform/host/index.ts'
import { ClientConnection, type Coordinator } from './core/index.ts'
import { recognisesZookeeper, zookeeperProtocol } from './protocol.ts'

/**
 * The ZooKeeper protocol for a listener, which may serve other protocols on the same port. Until the coordinator
 * exists, clients are disconnected without a response, so that they try another server.
 */
export function zookeeperService(coordinator: () => Coordinator | undefined): Service {
  return {
    protocol: zookeeperProtocol,
    recognises: recognisesZookeeper,
    accept(connection) {
      const present = coordinator()
      if (present) return new ClientConnection(connection, present)
      const absent: ConnectionHandler = { frame: () => connection.end(), closed: () => undefined }
      return absent
    },
  }
}
