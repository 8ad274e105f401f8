import { type AccountChange, Accounts } from '../accounts.ts'
import { MessageCounters, sumOfCounters } from '../message-counters.ts'
import type { Queue } from '../queue/queue.ts'
import { VirtualHost } from '../topology/virtual-host.ts'

export interface Undelivered {
  readonly queue: Queue
  readonly level: number
  readonly first: number
}

/** The broker's virtual hosts and queues: the durable ones from the log, and the transient ones of this process. */
export class BrokerState {
  readonly hosts: Map<string, VirtualHost> = new Map()
  /** The logged queues, by id. */
  readonly logged: Map<number, Queue> = new Map()
  readonly accounts: Accounts = new Accounts()
  /** Kept so that the broker's totals never fall. */
  deletedHostCounters: MessageCounters = new MessageCounters()
  nextQueueId = 1
  /** True from the first policy on, even after its deletion. Until then, a start refuses policies that would discard stored data. */
  usesPolicies = false
  /** The first never-delivered message of each backlog, if the previous process shut down cleanly. */
  undelivered: readonly Undelivered[] = []
  /** The parts received so far of a message that is larger than a log entry, and their log epoch. */
  parts: Uint8Array[] = []
  partsEpoch = 0

  /** Returns a virtual host, creating it on first use. */
  host(name: string): VirtualHost {
    let host = this.hosts.get(name)
    if (host === undefined) {
      host = new VirtualHost(name)
      this.hosts.set(name, host)
    }
    return host
  }

  changeAccount(change: AccountChange): void {
    if (change.type === 'put-policies') {
      this.usesPolicies = true
      this.host(change.host).setPolicies(change.policies)
      return
    }

    this.accounts.apply(change)
    if (change.type === 'put-host') this.host(change.host)
    else if (change.type === 'delete-host') {
      const host = this.hosts.get(change.host)
      if (host) this.deletedHostCounters = sumOfCounters([this.deletedHostCounters, host.counters])
      for (const queue of host?.allQueues() ?? []) {
        this.logged.delete(queue.id)
        queue.delete()
      }
      this.hosts.delete(change.host)
    } else if ('host' in change) {
      // Publishers check their permissions again when the version changes.
      const host = this.hosts.get(change.host)
      if (host) host.version++
    } else if (change.type === 'delete-user') this.permissionsChanged()
  }

  /** Makes the publishers of all virtual hosts check their permissions again. */
  permissionsChanged(): void {
    for (const host of this.hosts.values()) host.version++
  }
}
