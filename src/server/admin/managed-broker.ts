import type { AmqpConnection, Broker, MessageCounters, PasswordHash } from '../broker/core/index.ts'

/** The serving broker, as the management API needs it. */
export interface ManagedBroker {
  readonly broker: Broker
  /** `maxObjects`, except that its default does not follow the heap: an import has a limit of its own for all virtual hosts together. */
  readonly maxImportedObjects: number
  /** The clients that have completed the handshake. */
  connections(): readonly ManagedConnection[]
  readonly rates: {
    /** Returns the summed increase per second of a counter. */
    of(parts: readonly MessageCounters[], read: (counters: MessageCounters) => number): number
  }
  /** Measures free disk space now, and raises or clears the alarm. */
  measureDisk(): Promise<void>
  hashPassword(password: string): PasswordHash
  /** Writes a warning to the server's log. */
  warn(message: string): void
  /** Runs `work`, but rejects with `MQ_CONNECTION_FORCED` as soon as this broker stops serving. */
  whileServing<Result>(work: () => Promise<Result>): Promise<Result>
}

export interface ManagedConnection {
  readonly client: AmqpConnection
  readonly listing: { readonly name: string; readonly connectedAt: number }
}
