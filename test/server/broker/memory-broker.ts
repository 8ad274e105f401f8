import { seededRandom } from '../../../sim/simulator/index.ts'
import type { FenbuError } from '../../../src/platform/base/index.ts'
import { ByteWriter } from '../../../src/platform/bytes/index.ts'
import { frameBytes, mqError } from '../../../src/protocols/amqp/index.ts'
import type { Entry, EntryType, Epoch, LogIndex } from '../../../src/protocols/consensus/index.ts'
import {
  AmqpConnection,
  Broker,
  BrokerMachine,
  type BrokerOptionsInput,
  type ClientLink,
  type EntryLog,
  type Peer,
  resolveBrokerOptions,
} from '../../../src/server/broker/core/index.ts'
import { Client, type ClientOptions, type Transport } from './client.ts'
import { MemoryPages } from './memory-pages.ts'

const ENTRY_BYTES_MAX = 64 * 1024
const NEAR: Peer = { address: 'memory:0', isLoopback: true, certificateName: undefined }

/** The durable entries, from which a killed broker recovers. */
export interface KeptLog {
  readonly entries: Entry[]
  epoch: number
}

/** More steps than this without advancing the clock indicate a livelock. */
const TURNS_MAX = 10_000

/**
 * The broker's core without sockets, disk or clock, driven by the test. `run` continues until no work is left, and
 * makes proposed entries durable unless `isDiskHeld` is set.
 */
export class MemoryBroker {
  readonly broker: Broker
  readonly pages: MemoryPages = new MemoryPages()
  readonly log: KeptLog
  nowMs = 1_000_000
  /** While it is true nothing becomes durable. */
  isDiskHeld = false
  /** While it is true no page leaves memory. */
  arePagesHeld = false
  /** Makes the log reject proposals, as a follower's would. */
  isLogGone = false
  readonly #machine: BrokerMachine
  readonly #links: MemoryLink[] = []
  #proposed: { readonly data: Uint8Array; readonly ended: (error?: FenbuError) => void }[] = []
  #isDue = false
  #wakeMs = Number.POSITIVE_INFINITY

  constructor(
    options: BrokerOptionsInput = {},
    log: KeptLog = { entries: [], epoch: 0 },
    maxEntryBytes = ENTRY_BYTES_MAX,
    ackDelayMs = 0,
  ) {
    this.log = log
    log.epoch++
    const proposed = (): number => this.#proposed.reduce((bytes, { data }) => bytes + data.length, 0)
    const entryLog: EntryLog = {
      maxEntryBytes,
      get waitingBytes() {
        return proposed()
      },
      propose: (data, ended) => {
        if (data.length > maxEntryBytes) throw new Error(`an entry of ${data.length} bytes`)
        this.#proposed.push({ data, ended })
      },
    }
    const world = {
      log: entryLog,
      pages: this.pages,
      ackDelayMs,
      random: seededRandom('memory broker'),
      soon: () => {
        this.#isDue = true
      },
      wakeAt: (ms: number) => {
        this.#wakeMs = Math.min(this.#wakeMs, ms)
      },
    }
    this.broker = new Broker(world, resolveBrokerOptions(options), '0')
    this.#machine = new BrokerMachine(this.broker)
    for (const entry of log.entries) this.#machine.apply(entry)
    this.broker.serve(this.nowMs)
    this.run()
  }

  /** Shuts down cleanly: disconnects the clients and logs the undelivered messages. */
  stop(): this {
    for (const link of this.#links) if (!link.isClosed) link.destroy()
    this.broker.shutDown(this.nowMs)
    this.run()
    return this
  }

  /** Returns a broker that recovers from this one's log. */
  restart(options: BrokerOptionsInput = {}): MemoryBroker {
    return new MemoryBroker(options, this.log)
  }

  /** Returns a broker that recovers from a snapshot of this one. */
  restoreFromSnapshot(): MemoryBroker {
    const cursor = this.#machine.snapshot()
    const restored = new MemoryBroker({}, { entries: [], epoch: this.log.epoch })
    const loader = restored.#machine.restore()
    for (let chunk = cursor.next(100); chunk; chunk = cursor.next(100)) loader.add(chunk)
    cursor.close()
    loader.finish()
    if (restored.#machine.digest() !== this.#machine.digest()) throw new Error('the restored state differs')
    restored.broker.serve(this.nowMs)
    restored.run()
    return restored
  }

  async connect(link: MemoryLink = this.link(), options: ClientOptions = {}): Promise<Client> {
    const client = new Client(link)
    await client.handshake(options)
    return client
  }

  /** Feeds bytes from a client to the broker. */
  link(peer?: Peer): MemoryLink {
    const link = new MemoryLink(this, peer)
    this.#links.push(link)
    return link
  }

  /** Advances the clock, and runs the timers that become due. */
  pass(ms: number): void {
    const endMs = this.nowMs + ms
    while (this.#wakeMs <= endMs) {
      this.nowMs = Math.max(this.nowMs, this.#wakeMs)
      this.#wakeMs = Number.POSITIVE_INFINITY
      this.#isDue = true
      this.run()
    }
    this.nowMs = endMs
  }

  run(): void {
    for (let turns = 0; ; turns++) {
      if (turns === TURNS_MAX) throw new Error(`the broker finds no rest at ${this.nowMs} ms`)
      if (!this.arePagesHeld) this.pages.run()
      if (this.#isDue) {
        this.#isDue = false
        this.broker.tick(this.nowMs)
      } else if (this.#proposed.length > 0 && !this.isDiskHeld) this.#commit()
      else break
    }
    for (const link of this.#links) link.flush()
  }

  #commit(): void {
    for (const { data, ended } of this.#proposed.splice(0)) {
      if (this.isLogGone) {
        ended(mqError('MQ_INTERNAL_ERROR', 'another node leads', { outcome: 'not-executed' }))
        continue
      }
      const entry = {
        type: 'data' as EntryType,
        index: (this.log.entries.length + 1) as LogIndex,
        epoch: this.log.epoch as Epoch,
        wallMs: this.nowMs,
        leaseMs: this.nowMs,
        data,
      }
      this.log.entries.push(entry)
      this.#machine.apply(entry)
      ended()
    }
  }
}

/** An in-memory transport between a client and the broker. */
export class MemoryLink implements ClientLink, Transport {
  readonly peer: Peer
  readonly writer: ByteWriter = new ByteWriter()
  /** False while the client is not reading. */
  isFull = false
  onData: (chunk: Uint8Array) => void = () => undefined
  readonly gone: Promise<void>
  readonly #broker: MemoryBroker
  readonly #connection: AmqpConnection
  #end!: () => void
  #isHeld = false
  #isClosed = false
  #pending: Uint8Array = new Uint8Array(0)

  constructor(broker: MemoryBroker, peer: Peer = NEAR) {
    this.peer = peer
    this.#broker = broker
    this.gone = new Promise((resolve) => {
      this.#end = resolve
    })
    this.#connection = new AmqpConnection(broker.broker, this)
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  // The client's side.

  write(bytes: Uint8Array): void {
    this.#pending = Buffer.concat([this.#pending, bytes])
    this.#take()
    this.#broker.run()
  }

  destroy(): void {
    this.#isClosed = true
    this.#connection.closed()
    this.#broker.run()
    this.#end()
  }

  /** Shuts the connection down gracefully. */
  shutDown(): void {
    this.#connection.shutDown()
    this.#broker.run()
  }

  /** Signals that the client is reading again. */
  writable(): void {
    this.#connection.writable()
    this.#broker.run()
  }

  // The broker's side.

  hold(): void {
    this.#isHeld = true
  }

  release(): void {
    this.#isHeld = false
    this.#take()
  }

  established(): void {}

  end(): void {
    this.#isClosed = true
    this.flush()
    this.#end()
  }

  /** Later, so that an answer never comes before the call that asks for it has returned. */
  flush(): void {
    if (this.writer.length === 0) return
    const bytes = this.writer.copyAndReset()
    queueMicrotask(() => this.onData(bytes))
  }

  #take(): void {
    this.#broker.broker.nowMs = this.#broker.nowMs
    while (!this.#isHeld && !this.#isClosed && this.#pending.length > 0) {
      const bytes = this.#pending
      try {
        const length = frameBytes(bytes, 0, bytes.length)
        if (length === 0 || length > bytes.length) break
        this.#pending = bytes.subarray(length)
        this.#connection.frame(bytes, 0, length)
      } catch (error) {
        this.#connection.refuse(error)
      }
    }
    if (!this.#isClosed) this.#connection.batchEnd()
  }
}
