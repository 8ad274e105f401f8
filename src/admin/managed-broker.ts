/** The read-only view of a message broker that the management API serves. */
export interface ManagedBroker {
  /** Returns the listings that this user may see, or undefined if the name or password is wrong. */
  login(name: string, password: string): ManagedLists | undefined
}

/**
 * Listings as plain records. Their field names are converted to RabbitMQ's: `messagesReady` becomes `messages_ready`.
 */
export interface ManagedLists {
  /** Facts about the broker as a whole. */
  overview(): object
  connections(): readonly object[]
  /**
   * Queues of one virtual host, or of all that the user may access. Undefined for a host that the user may not access.
   */
  queues(virtualHost: string | undefined): readonly object[] | undefined
  bindings(virtualHost: string | undefined): readonly object[] | undefined
}
