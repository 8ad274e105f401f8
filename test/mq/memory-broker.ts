import type { FenbuError } from '../../src/base/index.ts'
import { ByteWriter } from '../../src/bytes/index.ts'
import type { Entry, EntryType, Epoch, LogIndex } from '../../src/consensus/index.ts'
import {
  AmqpConnection,
  Broker,
  BrokerMachine,
  type BrokerOptionsInput,
  type ClientLink,
  type EntryLog,
  frameBytes,
  mqError,
  type Peer,
  resolveBrokerOptions,
} from '../../src/mq/core/index.ts'
import { seededRandom } from '../../src/sim/index.ts'
import { Client, type ClientOptions, type Transport } from './client.ts'
import { MemoryPages } from './memory-pages.ts'

const ENTRY_BYTES_MAX = 64 * 1024
const NEAR: Peer = { address: 'memory:0', isLoopback: true, certificateName: undefined }

/** Entries that were acknowledged: what a broker is made of again after it was killed. */
export interface KeptLog {
  readonly entries: Entry[]
  epoch: number
}

/** More than a broker has reason to take without time going by. */
const TURNS_MAX = 10_000

/**
 * The broker's core without sockets, disk or clock: everything happens when the test lets it. `run` carries on until
 * nothing is left to do, and makes what was proposed durable unless `isDiskHeld`.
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
  /** The log refuses what is proposed, as one does whose leader is another node. */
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
  ) {
    this.log = log
    log.epoch++
    const proposed = (): number => this.#proposed.reduce((bytes, { data }) => bytes + data.length, 0)
    const door: EntryLog = {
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
      log: door,
      pages: this.pages,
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

  /** Ends in order: its clients are gone, and it says its last word. */
  stop(): this {
    for (const link of this.#links) if (!link.isOver) link.destroy()
    this.broker.shutDown(this.nowMs)
    this.run()
    return this
  }

  /** A broker that finds what this one made durable. */
  restart(options: BrokerOptionsInput = {}): MemoryBroker {
    return new MemoryBroker(options, this.log)
  }

  /** The same after a snapshot instead of all entries. */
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

  /** Bytes of a client, as they come from the way. */
  link(peer?: Peer): MemoryLink {
    const link = new MemoryLink(this, peer)
    this.#links.push(link)
    return link
  }

  /** Lets time pass, with all that is due on the way. */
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

/** The way between a client and the broker, as both see it. */
export class MemoryLink implements ClientLink, Transport {
  readonly peer: Peer
  readonly writer: ByteWriter = new ByteWriter()
  /** Whether the client has taken enough. */
  isFull = false
  onData: (chunk: Uint8Array) => void = () => undefined
  readonly gone: Promise<void>
  readonly #broker: MemoryBroker
  readonly #connection: AmqpConnection
  #end!: () => void
  #isHeld = false
  #isOver = false
  #pending: Uint8Array = new Uint8Array(0)

  constructor(broker: MemoryBroker, peer: Peer = NEAR) {
    this.peer = peer
    this.#broker = broker
    this.gone = new Promise((resolve) => {
      this.#end = resolve
    })
    this.#connection = new AmqpConnection(broker.broker, this)
  }

  get isOver(): boolean {
    return this.#isOver
  }

  // What the client does.

  write(bytes: Uint8Array): void {
    this.#pending = Buffer.concat([this.#pending, bytes])
    this.#take()
    this.#broker.run()
  }

  destroy(): void {
    this.#isOver = true
    this.#connection.closed()
    this.#broker.run()
    this.#end()
  }

  /** The broker goes away. */
  shutDown(): void {
    this.#connection.shutDown()
    this.#broker.run()
  }

  /** The client has read on. */
  writable(): void {
    this.#connection.writable()
    this.#broker.run()
  }

  // What the broker does.

  hold(): void {
    this.#isHeld = true
  }

  release(): void {
    this.#isHeld = false
    this.#take()
  }

  established(): void {}

  end(): void {
    this.#isOver = true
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
    while (!this.#isHeld && !this.#isOver && this.#pending.length > 0) {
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
    if (!this.#isOver) this.#connection.batchEnd()
  }
}
