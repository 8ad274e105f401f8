import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { load } from '../../../sim/models/data-sets/snapshots.ts'
import { below, seededRandom } from '../../../sim/simulator/index.ts'
import { isFenbuError } from '../../../src/platform/base/index.ts'
import { ByteWriter } from '../../../src/platform/bytes/index.ts'
import { decodeOperations, readDataFrame, writeDataFrame } from '../../../src/protocols/data-sets/index.ts'
import {
  ApMachine,
  CpMachine,
  decodeApMessage,
  encodeApMessage,
} from '../../../src/server/data-sets/core/index.ts'
import { firstSeed } from '../../effort.ts'
import { ALL, applyCp, operation } from './cp-entries.ts'

/** Bytes that version 1 of each format has written. */
const FIXTURE = JSON.parse(readFileSync(new URL('fixtures/data-sets-1.json', import.meta.url), 'utf8'))
const bytesOf = (name: string): Uint8Array => Uint8Array.from(Buffer.from(FIXTURE[name], 'base64'))
const IGNORE = { applied: () => undefined }

it('version 1 of the CP snapshot and log entry opens', () => {
  const machine = new CpMachine()
  load(machine, [bytesOf('cpSnapshot')])
  expect([machine.digest(), machine.nextExpiryInMs]).toEqual([FIXTURE.cpDigest, 500])
  applyCp(machine, bytesOf('cpEntry'))
  expect(machine.list('s', ALL).records).toMatchObject([
    { key: 'b', value: '"键盘"', version: 1 },
    { key: 'c', value: '3', version: 2 },
  ])
})

it('version 1 of the AP snapshot and log entry opens', () => {
  const machine = new ApMachine()
  load(machine, [bytesOf('apSnapshot')])
  expect([machine.digest(), machine.state.tombstones.size]).toEqual([FIXTURE.apDigest, 1])
  machine.apply({ data: bytesOf('apEntry') }, IGNORE)
  expect(machine.get('s', 'counter', '').records).toMatchObject([{ value: '12' }])
  expect(machine.list('s', 'map', ALL).records).toMatchObject([{ key: 'k', value: '"键盘"' }])
})

it('version 1 of the wire formats is read and written unchanged', () => {
  const delta = decodeApMessage(bytesOf('delta'))
  expect(delta).toMatchObject({ type: 'Delta', entries: [{ replica: 'b', key: 'k', value: '"键盘"' }] })
  expect(encodeApMessage(delta)).toEqual(bytesOf('delta'))
  const frame = readDataFrame(bytesOf('write'), 0, bytesOf('write').length)
  expect(frame.type === 'write' && decodeOperations(frame.operations)).toEqual([
    operation('a', '1', { ifVersion: 7, ttlMs: 500 }),
  ])
  const writer = new ByteWriter()
  writeDataFrame(writer, frame)
  expect(writer.view()).toEqual(bytesOf('write'))
})

function* damaged(name: string): Generator<Uint8Array> {
  const random = seededRandom(`${name} ${firstSeed}`)
  for (let round = 0; round < 500; round++) {
    const bytes = bytesOf(name)
    for (let edits = below(random, 4); edits > 0; edits--)
      bytes[below(random, bytes.length)] = below(random, 256)
    yield bytes.subarray(0, bytes.length - below(random, 3))
  }
}

it.each<[string, (bytes: Uint8Array) => unknown]>([
  ['cpSnapshot', (bytes) => load(new CpMachine(), [bytes])],
  ['apSnapshot', (bytes) => load(new ApMachine(), [bytes])],
  ['apEntry', (bytes) => new ApMachine().apply({ data: bytes }, IGNORE)],
  ['delta', decodeApMessage],
])('a damaged %s is read or refused with a typed error', (name, read) => {
  const errors: unknown[] = []
  for (const bytes of damaged(name))
    try {
      read(bytes)
    } catch (error) {
      errors.push(error)
    }
  expect(errors.length).toBeGreaterThan(100)
  expect(errors.filter((error) => !isFenbuError(error))).toEqual([])
})

it('no entry makes the CP machine throw', () => {
  const machine = new CpMachine()
  load(machine, [bytesOf('cpSnapshot')])
  for (const bytes of damaged('cpEntry')) applyCp(machine, bytes)
  expect(machine.version).toBeGreaterThan(1)
})
