import {
  type BindingListing,
  type Broker,
  hostsOf,
  listBindings,
  listQueues,
  type QueueListing,
  type User,
} from '../core/index.ts'
import type { ClientConnection, ConnectionListing } from './client-connection.ts'

/** The management API's view of the broker, limited to the virtual hosts that one user may access. */
export class ManagementView {
  readonly #broker: Broker
  readonly #user: User
  readonly #connections: ReadonlySet<ClientConnection>

  constructor(broker: Broker, user: User, connections: ReadonlySet<ClientConnection>) {
    this.#broker = broker
    this.#user = user
    this.#connections = connections
  }

  overview(): object {
    const { version } = this.#broker
    return { productName: 'fenbu', productVersion: version, clusterName: 'fenbu' }
  }

  queues(virtualHost: string | undefined): readonly QueueListing[] | undefined {
    return this.#of(virtualHost, listQueues)
  }

  bindings(virtualHost: string | undefined): readonly BindingListing[] | undefined {
    return this.#of(virtualHost, listBindings)
  }

  connections(): readonly ConnectionListing[] {
    return [...this.#connections]
      .flatMap((connection) => connection.listing ?? [])
      .filter(({ vhost }) => this.#user.mayEnter(vhost))
  }

  #of<Listing>(
    virtualHost: string | undefined,
    list: (hosts: ReturnType<typeof hostsOf>) => Listing[],
  ): Listing[] | undefined {
    const hosts = hostsOf(
      this.#broker.state,
      (name) => this.#user.mayEnter(name) && (virtualHost ?? name) === name,
    )
    return virtualHost !== undefined && hosts.length === 0 ? undefined : list(hosts)
  }
}
