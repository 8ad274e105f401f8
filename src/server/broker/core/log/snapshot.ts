import { ByteReader, ByteWriter } from '../../../../platform/bytes/index.ts'
import { mqError, writeShortString } from '../../../../protocols/amqp/index.ts'
import type { SnapshotCursor, SnapshotLoader } from '../../../../protocols/consensus/index.ts'
import { readAccountChange, writeAccountChange } from '../accounts.ts'
import type { BacklogImage } from '../backlog/backlog.ts'
import { type PageImage, UNKNOWN_EXPIRY_MS } from '../backlog/page.ts'
import type { PageLocation } from '../backlog/page-store.ts'
import { DelayStore } from '../queue/delay-store.ts'
import { Queue } from '../queue/queue.ts'
import type { QueueContext } from '../queue/queue-context.ts'
import { survivesRestart, VirtualHost } from '../topology/virtual-host.ts'
import { BrokerState } from './broker-state.ts'
import {
  readBinding,
  readExchangeDeclaration,
  readName,
  readQueueDeclaration,
  writeBinding,
  writeExchangeDeclaration,
  writeQueueDeclaration,
} from './commands.ts'

// A snapshot is a sequence of records, each a type byte and its fields, encoded as in `commands.ts`:
//
//   start     u8 version, next queue id, epoch of the parts
//   part      length, bytes
//   account   a change that leads from the accounts of a new broker to the current ones
//   exchange  virtual host, declaration
//   delays    virtual host, exchange, queue id of its delay store
//   queue     virtual host, id, declaration
//   binding   virtual host, binding
//   backlog   queue id, u8 level, end, delivery counts: count, (sequence, count)…, sizes: count, (sequence, bytes)…
//   page      queue id, u8 level, first, count, settled: count, (index, count)…, expires, share; then, unless an
//             earlier page had that share: u8 in memory, and bytes: length, bytes · on disk: file, at, bytes, u32 crc
//   end       number of records before it
//
// Pages that share their content have the same share number, from 1; other pages have 0. Version 1 lacks expires and share.
// Version 3 adds account, delays, and the exchange types beyond AMQP's.
// Version 4 adds topic permissions and default queue types.
// Version 5 adds policies. It is written only once the broker has had one, so the version also stores `usesPolicies`.

export const RECORD = {
  START: 1,
  EXCHANGE: 2,
  QUEUE: 3,
  BINDING: 4,
  BACKLOG: 5,
  PAGE: 6,
  END: 7,
  PART: 8,
  ACCOUNT: 9,
  DELAYS: 10,
} as const
export const SNAPSHOT_VERSION = 5
const VERSION_WITHOUT_POLICIES = 4

/** Serialises the durable state as of construction. Pages in memory are written by value, pages on disk by location. */
export class SnapshotWriter implements SnapshotCursor {
  readonly #writer = new ByteWriter()
  readonly #pages: { readonly queue: number; readonly level: number; readonly image: PageImage }[] = []
  readonly #shares = new Map<PageImage['content'], number>()
  #records = 0
  #isEnded = false

  constructor(state: BrokerState) {
    const writer = this.#record(RECORD.START)
    writer.uint8(state.usesPolicies ? SNAPSHOT_VERSION : VERSION_WITHOUT_POLICIES)
    writer.varint(state.nextQueueId)
    writer.varint(state.partsEpoch)
    for (const part of state.parts) {
      this.#record(RECORD.PART).varint(part.length)
      writer.bytes(part)
    }
    for (const change of state.accounts.asChanges()) writeAccountChange(this.#record(RECORD.ACCOUNT), change)
    for (const host of state.hosts.values()) this.#host(host)
    for (const queue of state.logged.values())
      for (const [level, image] of queue.levels.images()) this.#backlog(queue.id, level, image)
  }

  next(bytes: number): Uint8Array | undefined {
    while (this.#writer.length < bytes && !this.#isEnded) {
      const page = this.#pages.shift()
      if (page) this.#page(page.queue, page.level, page.image)
      else {
        this.#isEnded = true
        const count = this.#records
        this.#record(RECORD.END).varint(count)
      }
    }
    return this.#writer.length === 0 ? undefined : this.#writer.copyAndReset()
  }

  close(): void {
    this.#isEnded = true
    this.#pages.length = 0
    this.#shares.clear()
    this.#writer.reset()
  }

  #host(host: VirtualHost): void {
    const policies = host.policies.all
    if (policies.length > 0)
      writeAccountChange(this.#record(RECORD.ACCOUNT), { type: 'put-policies', host: host.name, policies })
    for (const exchange of host.exchanges.values()) {
      if (!exchange.isDurable || VirtualHost.isPredeclared(exchange.name)) continue
      writeShortString(this.#record(RECORD.EXCHANGE), host.name)
      writeExchangeDeclaration(this.#writer, exchange)
      if (exchange.delayStore === undefined) continue
      writeShortString(this.#record(RECORD.DELAYS), host.name)
      writeShortString(this.#writer, exchange.name)
      this.#writer.varint(exchange.delayStore.id)
    }
    for (const queue of host.queues.values()) {
      if (!queue.isLogged) continue
      writeShortString(this.#record(RECORD.QUEUE), host.name)
      this.#writer.varint(queue.id)
      writeQueueDeclaration(this.#writer, queue)
    }
    for (const source of host.exchanges.values())
      for (const { isDurable, destination, routingKey, args } of source.bindings) {
        if (!isDurable) continue
        const isToExchange = !(destination instanceof Queue)
        writeShortString(this.#record(RECORD.BINDING), host.name)
        writeBinding(this.#writer, {
          source: source.name,
          isToExchange,
          destination: destination.name,
          routingKey,
          args,
        })
      }
  }

  #backlog(queue: number, level: number, { end, pages, returns, sizes }: BacklogImage): void {
    const writer = this.#record(RECORD.BACKLOG)
    writer.varint(queue)
    writer.uint8(level)
    writer.varint(end)
    writeNumbers(writer, returns)
    writeNumbers(writer, sizes)
    for (const image of pages) this.#pages.push({ queue, level, image })
  }

  #page(queue: number, level: number, image: PageImage): void {
    const { first, count, settled, expiresMs, content, sharing } = image
    const writer = this.#record(RECORD.PAGE)
    writer.varint(queue)
    writer.uint8(level)
    writer.varint(first)
    writer.varint(count)
    writeNumbers(writer, settled)
    writer.varint(expiresMs)
    const isWritten = this.#shares.has(content)
    if (sharing && !isWritten) this.#shares.set(content, this.#shares.size + 1)
    writer.varint(this.#shares.get(content) ?? 0)
    if (isWritten) return
    const isInMemory = content instanceof Uint8Array
    writer.boolean(isInMemory)
    if (isInMemory) {
      writer.varint(content.length)
      writer.bytes(content)
    } else writeLocation(writer, content)
  }

  #record(type: number): ByteWriter {
    this.#writer.uint8(type)
    this.#records++
    return this.#writer
  }
}

interface LoadedBacklog {
  readonly queue: Queue
  readonly level: number
  readonly end: number
  readonly returns: readonly number[]
  readonly sizes: readonly number[]
  readonly pages: PageImage[]
}

/** Builds a new state from a snapshot, and passes it to `finished` once it is complete. */
export class SnapshotReader implements SnapshotLoader {
  readonly #context: QueueContext
  readonly #finished: (state: BrokerState) => void
  readonly #state = new BrokerState()
  readonly #backlogs = new Map<string, LoadedBacklog>()
  readonly #shares = new Map<number, Pick<PageImage, 'content' | 'sharing'>>()
  #version = SNAPSHOT_VERSION
  #records = 0
  #isWhole = false

  constructor(context: QueueContext, finished: (state: BrokerState) => void) {
    this.#context = context
    this.#finished = finished
  }

  add(chunk: Uint8Array): void {
    const reader = new ByteReader(chunk)
    while (reader.remaining > 0) this.#record(reader.uint8(), reader)
  }

  finish(): void {
    if (!this.#isWhole) throw mqError('MQ_SNAPSHOT_INVALID', 'the broker snapshot is truncated')
    for (const { queue, level, ...image } of this.#backlogs.values()) queue.levels.restore(level, image)
    this.#finished(this.#state)
  }

  #record(type: number, reader: ByteReader): void {
    const state = this.#state
    this.#records++
    if (type === RECORD.START) {
      const version = reader.uint8()
      if (version < 1 || version > SNAPSHOT_VERSION)
        throw mqError(
          'MQ_SNAPSHOT_INVALID',
          `the broker snapshot has format ${version}; this version reads 1 to ${SNAPSHOT_VERSION}`,
        )
      this.#version = version
      state.usesPolicies = version > VERSION_WITHOUT_POLICIES
      state.nextQueueId = reader.varint()
      state.partsEpoch = reader.varint()
    } else if (type === RECORD.EXCHANGE)
      state.host(readName(reader)).addExchange(readExchangeDeclaration(reader))
    else if (type === RECORD.PART) state.parts.push(reader.bytes(reader.varint()).slice())
    else if (type === RECORD.ACCOUNT) state.changeAccount(readAccountChange(reader))
    else if (type === RECORD.DELAYS) this.#delays(reader)
    else if (type === RECORD.QUEUE) this.#queue(reader)
    else if (type === RECORD.BINDING) this.#binding(reader)
    else if (type === RECORD.BACKLOG) this.#backlog(reader)
    else if (type === RECORD.PAGE) this.#page(reader)
    else if (type === RECORD.END) this.#isWhole = reader.varint() === this.#records - 1
    else throw mqError('MQ_SNAPSHOT_INVALID', `the broker snapshot has a record of the unknown type ${type}`)
  }

  #queue(reader: ByteReader): void {
    const host = this.#state.host(readName(reader))
    const queue = new Queue(this.#context, reader.varint(), host.name, readQueueDeclaration(reader))
    host.addQueue(queue)
    this.#state.logged.set(queue.id, queue)
  }

  #delays(reader: ByteReader): void {
    const [host, name] = [this.#state.host(readName(reader)), readName(reader)]
    const exchange = host.exchanges.get(name)
    if (exchange === undefined)
      throw mqError(
        'MQ_SNAPSHOT_INVALID',
        `the broker snapshot has delayed messages of the unknown exchange ${name}`,
      )
    exchange.delayStore = new DelayStore(this.#context, reader.varint(), host.name, name, true)
    this.#state.logged.set(exchange.delayStore.id, exchange.delayStore)
  }

  #binding(reader: ByteReader): void {
    const host = this.#state.host(readName(reader))
    const { source, isToExchange, destination, routingKey, args } = readBinding(reader)
    const from = host.exchanges.get(source)
    const to = isToExchange ? host.exchanges.get(destination) : host.queues.get(destination)
    if (from === undefined || to === undefined || !survivesRestart(to))
      throw mqError(
        'MQ_SNAPSHOT_INVALID',
        `the broker snapshot has a binding from ${source} to ${destination}, one of which is missing`,
      )
    host.addBinding(from, to, routingKey, args)
  }

  #backlog(reader: ByteReader): void {
    const id = reader.varint()
    const level = reader.uint8()
    const queue = this.#state.logged.get(id)
    if (queue === undefined)
      throw mqError('MQ_SNAPSHOT_INVALID', `the broker snapshot has messages of the unknown queue ${id}`)
    const end = reader.varint()
    const returns = readNumbers(reader)
    const sizes = readNumbers(reader)
    this.#backlogs.set(`${id} ${level}`, { queue, level, end, returns, sizes, pages: [] })
  }

  #page(reader: ByteReader): void {
    const backlog = this.#backlogs.get(`${reader.varint()} ${reader.uint8()}`)
    if (backlog === undefined)
      throw mqError('MQ_SNAPSHOT_INVALID', 'the broker snapshot has a page that belongs to no queue')
    const first = reader.varint()
    const count = reader.varint()
    const settled = readNumbers(reader)
    const [expiresMs, share] =
      this.#version === 1 ? [UNKNOWN_EXPIRY_MS, 0] : [reader.varint(), reader.varint()]
    const held = this.#shares.get(share) ?? {
      content: readContent(reader),
      sharing: share > 0 ? {} : undefined,
    }
    if (share > 0) this.#shares.set(share, held)
    backlog.pages.push({ first, count, settled, expiresMs, ...held })
  }
}

function readContent(reader: ByteReader): PageImage['content'] {
  return reader.boolean() ? reader.bytes(reader.varint()).slice() : readLocation(reader)
}

export function writeLocation(writer: ByteWriter, { file, at, bytes, crc }: PageLocation): void {
  writer.varint(file)
  writer.varint(at)
  writer.varint(bytes)
  writer.uint32(crc)
}

export function readLocation(reader: ByteReader): PageLocation {
  return { file: reader.varint(), at: reader.varint(), bytes: reader.varint(), crc: reader.uint32() }
}

function writeNumbers(writer: ByteWriter, numbers: readonly number[]): void {
  writer.varint(numbers.length)
  for (const number of numbers) writer.varint(number)
}

export function readNumbers(reader: ByteReader): number[] {
  return Array.from({ length: reader.varint() }, () => reader.varint())
}
