// The servers of `fenbu/testing` in this process, and the clients that use them. `settle` reaches the clients through this
// registry. It is global, because a test may load the server and its clients from different copies of fenbu.

/** A message of an ordered queue that waits in its consumer for a retry, and so stays unacknowledged. */
export interface RetryWait {
  readonly virtualHost: string
  /** The broker's queue, which is a partition. */
  readonly queue: string
  readonly leftMs: number
  /** Number of deliveries that wait: the message, and the later ones of its key. */
  readonly deliveries: number
}

export interface ClientActivity {
  /** Descriptions of the work that the broker cannot see, such as a send that has not reached it. */
  readonly pending: readonly string[]
  /** Number of sends that have ended. */
  readonly sent: number
  readonly retryWaits: readonly RetryWait[]
}

export interface TestServerClient {
  activity(): ClientActivity
  /** Called after `skippedMs` has grown. */
  timeSkipped(): void
}

export interface TestServerEntry {
  /** The time by which `settle` has advanced the due times of messages, in ms. */
  skippedMs: number
  readonly clients: Set<TestServerClient>
}

const KEY: unique symbol = Symbol.for('fenbu.mq.testServers')
const holder: typeof globalThis & { [KEY]?: Map<number, TestServerEntry> } = globalThis

/** Registers a server under its ports on loopback. Returns the function that removes it. */
export function registerTestServer(ports: readonly number[], entry: TestServerEntry): () => void {
  const servers = holder[KEY] ?? new Map<number, TestServerEntry>()
  holder[KEY] = servers

  for (const port of ports) servers.set(port, entry)
  return () => {
    for (const port of ports) if (servers.get(port) === entry) servers.delete(port)
  }
}

export function testServerAt(port: number): TestServerEntry | undefined {
  return holder[KEY]?.get(port)
}
