import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { isFenbuError } from '../../../src/platform/base/index.ts'
import { ByteReader, ByteWriter } from '../../../src/platform/bytes/index.ts'
import { readTable, writeTable } from '../../../src/protocols/amqp/field-table.ts'
import {
  type FieldTable,
  type FieldValue,
  readMethod,
  readProperties,
  writeProperties,
} from '../../../src/protocols/amqp/index.ts'
import { PROPERTY_FLAG, propertyAt } from '../../../src/protocols/amqp/properties.ts'
import { skipTable, writeChangedTable } from '../../../src/protocols/amqp/raw-table.ts'
import { effort } from '../../effort.ts'
import type { Client } from '../../server/broker/client.ts'
import { MemoryBroker } from '../../server/broker/memory-broker.ts'
import { anyMethod, channelMethod, encodeMethod, fieldTable, properties } from './arbitraries.ts'

const RUNS = Math.ceil(400 * effort)

describe('the codec of AMQP', () => {
  it('reads every method as it was written', () => {
    const property = fc.property(anyMethod, fc.nat(65_535), (method, channel) => {
      const frame = encodeMethod(channel, method)
      expect(readMethod(frame, 0, frame.length)).toEqual(method)
    })
    fc.assert(property, { numRuns: RUNS })
  })

  it('reads the properties of a message as they were written, and finds each of them', () => {
    const property = fc.property(properties, (given) => {
      const writer = new ByteWriter()
      writeProperties(writer, given)
      const bytes = writer.take()
      expect(readProperties(bytes, 0, bytes.length)).toEqual(given)
      for (const name of Object.keys(PROPERTY_FLAG) as (keyof typeof PROPERTY_FLAG)[]) {
        const at = propertyAt(bytes, 0, bytes.length, name)
        expect(at >= 0).toBe(given[name] !== undefined)
        if (name === 'messageId' && at >= 0)
          expect(bytes[at]).toBe(new TextEncoder().encode(given.messageId).length)
      }
    })
    fc.assert(property, { numRuns: RUNS })
  })

  it('validates a table without decoding it', () => {
    const edits = fc.array(fc.tuple(fc.nat(60), fc.nat(255)), { maxLength: 2 })
    const property = fc.property(fieldTable, edits, (given, changed) => {
      const bytes = encodeTable(given)
      for (const [at, value] of changed) bytes[at % bytes.length] = value
      const ended = (read: (reader: ByteReader) => unknown): number | 'refused' => {
        const reader = new ByteReader(bytes)
        try {
          read(reader)
          return reader.offset
        } catch (error) {
          if (!isFenbuError(error)) throw error
          return 'refused'
        }
      }
      expect(ended(skipTable)).toBe(ended(readTable))
    })
    fc.assert(property, { numRuns: RUNS })
  })

  it('changes some values of a table, and leaves the others byte for byte as they are', () => {
    const property = fc.property(fieldTable, fieldTable, fc.nat(9), (given, added, index) => {
      const removed = [...given.keys()][index]
      const changes = new Map<string, FieldValue | undefined>(added)
      if (removed !== undefined) changes.set(removed, undefined)
      const writer = new ByteWriter()
      writeChangedTable(writer, encodeTable(given), 0, changes)
      const kept = [...given].filter(([name]) => !changes.has(name))
      const set = [...changes].filter((entry): entry is [string, FieldValue] => entry[1] !== undefined)
      expect(writer.take()).toEqual(encodeTable(new Map([...kept, ...set])))
    })
    fc.assert(property, { numRuns: RUNS })
    // A whole number of 32 bits, which a client in a typed language reads as such.
    const short = Uint8Array.of(0, 0, 0, 7, 1, 0x61, 0x49, 0, 0, 0, 5)
    const writer = new ByteWriter()
    writeChangedTable(writer, short, 0, new Map())
    expect(writer.take()).toEqual(short)
  })

  it('rejects malformed methods with a typed error', () => {
    const changed = fc.tuple(
      anyMethod,
      fc.array(fc.tuple(fc.nat(200), fc.nat(255)), { minLength: 1, maxLength: 5 }),
    )
    const property = fc.property(changed, ([method, edits]) => {
      const frame = encodeMethod(1, method)
      for (const [at, value] of edits) frame[7 + (at % (frame.length - 8))] = value
      try {
        readMethod(frame, 0, frame.length)
      } catch (error) {
        if (!isFenbuError(error)) throw error
      }
    })
    fc.assert(property, { numRuns: RUNS })
  })
})

describe('a broker', () => {
  it('survives any methods and messages in any order, and goes on serving the others', async () => {
    const message = fc.record({
      properties,
      body: fc.uint8Array({ maxLength: 30 }),
      key: fc.constantFrom('a', 'b', 'c', ''),
    })
    const step = fc.oneof(
      { weight: 20, arbitrary: channelMethod },
      { weight: 1, arbitrary: anyMethod },
      { weight: 12, arbitrary: message },
      { weight: 1, arbitrary: fc.uint8Array({ minLength: 1, maxLength: 12 }) },
    )
    const steps = fc.array(fc.tuple(fc.integer({ min: 1, max: 3 }), step, fc.nat(50)), {
      minLength: 1,
      maxLength: 80,
    })
    const property = fc.asyncProperty(steps, async (drawn) => {
      const broker = new MemoryBroker({ memoryBytes: 2 ** 20 })
      const honest = await (await broker.connect()).channel()
      await honest.call('queue.declare', { queue: 'honest', durable: true })
      let link = broker.link()
      let client: Client | undefined
      for (const [channel, what, ms] of drawn) {
        if (client === undefined || link.isClosed) {
          link = broker.link()
          client = await broker.connect(link)
          for (let number = 1; number <= 3; number++) await client.channel()
        }
        if (what instanceof Uint8Array) link.write(what)
        else if ('name' in what) link.write(encodeMethod(channel, what))
        else client.at(channel).publish('', what.key, what.body, what.properties)
        broker.pass(ms)
      }
      honest.publish('', 'honest', 'still here')
      expect((await honest.get('honest'))?.body).toBe('still here')
      const after = await (await broker.restart().connect()).channel()
      expect(await after.count('honest')).toBe(0)
    })
    await fc.assert(property, { numRuns: Math.ceil(150 * effort) })
  })
})

function encodeTable(table: FieldTable): Uint8Array {
  const writer = new ByteWriter()
  writeTable(writer, table)
  return writer.take()
}
