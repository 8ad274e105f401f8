import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { seededRandom, VirtualDisk, VirtualProcess, VirtualTime } from '../../../sim/simulator/index.ts'
import type { Files, OpenFile, World } from '../../../src/platform/base/index.ts'
import {
  openDiskLog,
  type StreamWrite,
  type WriteAheadLogOptions,
} from '../../../src/server/storage/index.ts'
import { WriteAheadLog } from '../../../src/server/storage/write-ahead-log.ts'
import { SMALL_LOG, settle } from './simulation.ts'
import { unseededCrc } from './unseeded-crc.ts'

const bytes = (text: string): Uint8Array => new TextEncoder().encode(text)
const texts = (records: readonly Uint8Array[]): string[] =>
  records.map((record) => new TextDecoder().decode(record))

/** A log on a virtual disk whose time runs by itself as long as something is awaited. */
class Bench {
  readonly time = new VirtualTime()
  readonly disk: VirtualDisk
  readonly #seed: number
  #process: VirtualProcess

  constructor(seed = 1) {
    this.#seed = seed
    this.disk = new VirtualDisk(this.time, seededRandom(seed), { capacityBytes: 2 ** 26 })
    this.#process = this.#start()
  }

  #start(): VirtualProcess {
    return new VirtualProcess(this.time, this.disk, seededRandom(`process ${this.#seed}`))
  }

  get world(): World {
    return this.#process.world
  }

  async until<Result>(work: Promise<Result>): Promise<Result> {
    let isDone = false
    const note = (): void => {
      isDone = true
    }
    work.then(note, note)
    await this.time.run(settle, 100_000, () => isDone)
    expect(isDone, 'the work ends').toBe(true)
    return work
  }

  open(options: WriteAheadLogOptions = SMALL_LOG): Promise<WriteAheadLog> {
    return this.until(WriteAheadLog.open(this.#process.world, 'log', options))
  }

  async idle(): Promise<void> {
    await this.time.run(settle, 100)
  }

  restart(): void {
    this.#process.kill()
    this.#process = this.#start()
  }

  change(path: string, edit: (bytes: Uint8Array) => Uint8Array | undefined): void {
    const content = this.disk.contents(path)!
    this.disk.place(path, edit(content) ?? content)
  }
}

const FIRST = 'log/000000000001.wal'

describe('a stream', () => {
  test('gives back what was appended, from the index that was asked for', async () => {
    const bench = new Bench()
    const log = await bench.open()
    const stream = log.stream('orders')
    expect(await bench.until(stream.append([bytes('a'), bytes('b')]))).toBe(2)
    expect(await bench.until(stream.append([bytes('c')]))).toBe(3)
    expect(texts(await bench.until(stream.read(2, 3, 1000)))).toEqual(['b', 'c'])
    expect(texts(await bench.until(stream.read(1, 3, 1)))).toEqual(['a'])
    expect([stream.firstIndex, stream.lastIndex, stream.durableIndex]).toEqual([1, 3, 3])
    expect(log.streamNames()).toEqual(['orders'])
  })

  test('is read in large pieces, however small the batches were that it was written in', async () => {
    const bench = new Bench()
    const stream = (await bench.open()).stream('orders')
    const written = Array.from({ length: 20 }, (_, i) => `${i}`)
    for (const text of written) await bench.until(stream.append([bytes(text)]))
    const before = bench.disk.counts.operations
    expect(texts(await bench.until(stream.read(1, 20, 1 << 20)))).toEqual(written)
    expect(bench.disk.counts.operations - before).toBeLessThan(5)
  })

  test('keeps its truncations at both ends over a restart', async () => {
    const bench = new Bench()
    const stream = (await bench.open()).stream('orders')
    await bench.until(stream.append(['a', 'b', 'c', 'd', 'e'].map(bytes)))
    await bench.until(stream.truncateSuffix(4))
    await bench.until(stream.truncatePrefix(2))
    bench.restart()
    const again = (await bench.open()).stream('orders')
    expect([again.firstIndex, again.lastIndex]).toEqual([3, 4])
    expect(texts(await bench.until(again.read(3, 9, 1000)))).toEqual(['c', 'd'])
    await expect(bench.until(again.read(2, 4, 1000))).rejects.toMatchObject({ code: 'STORAGE_NOT_KEPT' })
    await expect(bench.until(again.read(5, 9, 1000))).rejects.toMatchObject({ code: 'STORAGE_NOT_KEPT' })
    expect(await bench.until(again.append([bytes('f')]))).toBe(5)
  })

  test('continues after a prefix truncation beyond its end, as after a received snapshot', async () => {
    const bench = new Bench()
    const stream = (await bench.open()).stream('orders')
    await bench.until(stream.append([bytes('a')]))
    await bench.until(stream.truncatePrefix(100))
    bench.restart()
    const again = (await bench.open()).stream('orders')
    expect(await bench.until(again.append([bytes('b')]))).toBe(101)
  })

  test('replaces its state and its tail in one unit', async () => {
    const bench = new Bench()
    const stream = (await bench.open()).stream('group')
    await bench.until(stream.append(['a', 'b', 'c'].map(bytes)))
    const write: StreamWrite = { state: bytes('term 2'), truncateAfter: 1, records: [bytes('B')] }
    await bench.until(new Promise<void>((resolve) => stream.write(write, () => resolve())))
    bench.restart()
    const again = (await bench.open()).stream('group')
    expect(texts([again.state!])).toEqual(['term 2'])
    expect(texts(await bench.until(again.read(1, 9, 1000)))).toEqual(['a', 'B'])
  })

  test('is gone once it is dropped, and its name is free', async () => {
    const bench = new Bench()
    const log = await bench.open()
    await bench.until(log.stream('old').append([bytes('a')]))
    await bench.until(log.stream('old').drop())
    expect(log.streamNames()).toEqual([])
    expect(await bench.until(log.stream('old').append([bytes('new')]))).toBe(1)
    bench.restart()
    const again = (await bench.open()).stream('old')
    expect(texts(await bench.until(again.read(1, 1, 100)))).toEqual(['new'])
  })

  test.each(['constructor', '__proto__', 'toString', '键盘'])('may be called %s', async (name) => {
    const bench = new Bench()
    await bench.until((await bench.open()).stream(name).append([bytes('a')]))
    bench.restart()
    expect((await bench.open()).streamNames()).toEqual([name])
  })

  test('has a name of 1 to 255 bytes', async () => {
    const log = await new Bench().open()
    for (const name of ['', 'x'.repeat(256)])
      expect(() => log.stream(name)).toThrowError(expect.objectContaining({ code: 'STORAGE_TOO_LARGE' }))
  })
})

describe('a batch', () => {
  test('takes new states first, then consensus, then bulk', async () => {
    const bench = new Bench()
    const log = await bench.open()
    const ended: string[] = []
    const write = (name: string, priority: 'consensus' | 'bulk', state: boolean): void => {
      const note = (): void => void ended.push(name)
      log
        .stream(name, priority)
        .write({ ...(state && { state: bytes('s') }), records: [bytes('x'.repeat(1500))] }, note)
    }
    write('bulk', 'bulk', false)
    write('entries', 'consensus', false)
    write('more entries', 'consensus', false)
    write('vote', 'consensus', true)
    await bench.idle()
    expect(ended).toEqual(['vote', 'entries', 'more entries', 'bulk'])
  })

  test('keeps the order within a stream, also when a later write of it is urgent', async () => {
    const bench = new Bench()
    const stream = (await bench.open()).stream('group')
    const ended: number[] = []
    for (let i = 0; i < 6; i++)
      stream.write({ records: [bytes('x'.repeat(1500))], ...(i === 5 && { state: bytes('s') }) }, () =>
        ended.push(i),
      )
    await bench.idle()
    expect(ended).toEqual([0, 1, 2, 3, 4, 5])
  })

  test('holds all writes that were requested while the previous one was in flight', async () => {
    const bench = new Bench()
    const log = await bench.open()
    const before = log.status().batches
    const writes = Array.from({ length: 50 }, (_, i) => log.stream(`s${i % 5}`).append([bytes(`${i}`)]))
    await bench.until(Promise.all(writes))
    expect(log.status().batches - before).toBe(1)
  })
})

describe('a write is refused at once', () => {
  function expectRefusal(log, size, code) {
    const before = log.stream('s').lastIndex
    expect(() => log.stream('s').write({ records: [new Uint8Array(size)] }, () => undefined)).toThrowError(
      expect.objectContaining({ code, outcome: 'not-executed' }),
    )
    expect(log.stream('s').lastIndex).toBe(before)
  }

  test('that is larger than a batch', async () => {
    expectRefusal(await new Bench().open(), 5000, 'STORAGE_TOO_LARGE')
  })

  test('when 64 MiB wait', async () => {
    const log = await new Bench().open({ minFreeBytes: 0 })
    const record = new Uint8Array(2 ** 20)
    for (let i = 0; i < 63; i++) log.stream('s').write({ records: [record] }, () => undefined)
    expectRefusal(log, record.length, 'STORAGE_OVERLOADED')
  })

  test('after close', async () => {
    const bench = new Bench()
    const log = await bench.open()
    const last = log.stream('s').append([bytes('a')])
    await bench.until(log.close())
    await bench.until(log.close())
    expect(await last).toBe(1)
    await expect(log.stream('s').append([bytes('b')])).rejects.toMatchObject({ code: 'STORAGE_CLOSED' })
    await expect(log.stream('s').read(1, 1, 100)).rejects.toMatchObject({ code: 'STORAGE_CLOSED' })
  })

  test('the rest of a read that is in flight when the log is closed', async () => {
    const bench = new Bench()
    const log = await bench.open()
    for (const text of ['a', 'b', 'c']) await bench.until(log.stream('s').append([bytes(text)]))
    const reading = log.stream('s').read(1, 3, 100)
    const refused = expect(reading).rejects.toMatchObject({ code: 'STORAGE_CLOSED' })
    await bench.until(log.close())
    await refused
  })
})

describe('open refuses', () => {
  async function written(): Promise<Bench> {
    const bench = new Bench()
    const log = await bench.open()
    for (let i = 0; i < 60; i++) await bench.until(log.stream('s').append([bytes(`record ${i}`)]))
    await bench.until(log.close())
    bench.restart()
    return bench
  }

  async function refusal(
    bench: Bench,
    options?: WriteAheadLogOptions,
  ): Promise<{ code: string; message: string }> {
    return bench.open(options).then(
      () => expect.fail('the log opened'),
      (error) => error,
    )
  }

  test('a folder that another process has open', async () => {
    const bench = new Bench()
    await bench.open()
    expect((await refusal(bench)).code).toBe('FILE_LOCKED')
  })

  test('a segment of a newer format, naming both versions', async () => {
    const bench = await written()
    bench.change(FIRST, (content) => void content.set([0, 9], 8))
    const { code, message } = await refusal(bench)
    expect(code).toBe('STORAGE_VERSION')
    expect(message).toContain('version 9; this fenbu reads 1')
  })

  test('a file that is not a segment', async () => {
    const bench = await written()
    bench.change(FIRST, (content) => content.fill(65))
    expect((await refusal(bench)).code).toBe('STORAGE_FOREIGN')
  })

  test('a segment of another log', async () => {
    const bench = await written()
    const other = new Bench(2)
    const log = await other.open()
    await other.until(log.stream('other').append([bytes('x')]))
    await other.idle()
    bench.disk.place('log/000000000003.wal', other.disk.contents('log/000000000002.wal')!)
    expect((await refusal(bench)).code).toMatch(/STORAGE_(FOREIGN|CORRUPT)/)
    bench.disk.place(FIRST, other.disk.contents(FIRST)!)
    expect((await refusal(bench)).code).toMatch(/STORAGE_(FOREIGN|CORRUPT)/)
  })

  test('a segment that was cut short, or is missing', async () => {
    const bench = await written()
    const whole = bench.disk.contents(FIRST)!
    bench.disk.place(FIRST, whole.subarray(0, 5000))
    expect((await refusal(bench)).message).toContain(FIRST)
    bench.disk.place('aside', whole)
    bench.disk.folder('log')!.change(['000000000001.wal', undefined])
    const { code, message } = await refusal(bench)
    expect([code, message]).toEqual(['STORAGE_CORRUPT', expect.stringContaining(`${FIRST} is missing`)])
  })

  test('damage, and leaves everything as it was', async () => {
    const bench = await written()
    bench.disk.flipBit(FIRST, 580, 0)
    const before = Buffer.from(bench.disk.contents(FIRST)!)
    const { code, message } = await refusal(bench)
    expect(code).toBe('STORAGE_CORRUPT')
    expect(message).toContain(`${FIRST}: damaged at byte 512`)
    expect(before.equals(bench.disk.contents(FIRST)!)).toBe(true)
  })

  test('damage in a later file, and leaves no file open', async () => {
    const bench = await written()
    bench.disk.flipBit('log/000000000002.wal', 20, 0)
    let open = 0
    const counted = (files: Files): Files =>
      new Proxy(files, {
        get(_, name: keyof Files) {
          if (name !== 'open') return (files[name] as () => unknown).bind(files)
          return async (...given: Parameters<Files['open']>) => {
            const file = await files.open(...given)
            open++
            const close = (): Promise<void> => file.close().then(() => void open--)
            return new Proxy(file, {
              get: (_file, member: keyof OpenFile) =>
                member === 'close' ? close : (file[member] as (() => unknown) | undefined)?.bind(file),
            })
          }
        },
      })
    const world = { ...bench.world, files: counted(bench.world.files) }
    await expect(bench.until(WriteAheadLog.open(world, 'log', SMALL_LOG))).rejects.toMatchObject({
      code: 'STORAGE_CORRUPT',
    })
    expect(open).toBe(0)
  })

  test('damage of a real file, and says where it is and what to do', async () => {
    const folder = await mkdtemp(join(tmpdir(), 'fenbu-log-'))
    onTestFinished(() => rm(folder, { recursive: true }))
    await (await openDiskLog(folder, SMALL_LOG)).close()
    const file = join(folder, '000000000001.wal')
    const bytes = await readFile(file)
    bytes[20]! ^= 1
    await writeFile(file, bytes)
    const { code, message } = await openDiskLog(folder, SMALL_LOG).then(
      () => expect.fail('opened'),
      (error) => error,
    )
    expect([code, message]).toEqual(['STORAGE_CORRUPT', expect.stringContaining(file)])
    expect(message).toContain('restore the whole folder from a backup')
  })

  test.each([
    { segmentBytes: 100 },
    { segmentBytes: 16385 },
    { maxBatchBytes: 10_000, segmentBytes: 16_384 },
    { maxLogBytes: 16_384, segmentBytes: 16_384, maxBatchBytes: 1024 },
    { maxBatchBytes: 2 ** 27, segmentBytes: 2 ** 29, maxLogBytes: 2 ** 32 },
    { segmentbytes: 16_384 },
  ])('the options %o', async (options) => {
    expect((await refusal(new Bench(), options as WriteAheadLogOptions)).code).toMatch(/^OPTION_/)
  })
})

test('a completion callback that throws fails the log, and all other callbacks are still called', async () => {
  const bench = new Bench()
  const log = await bench.open()
  const ended: string[] = []
  const end = (name: string) => (error?: { readonly code?: string }) => {
    ended.push(`${name} ${error?.code ?? 'durable'}`)
  }
  const one = log.stream('one')
  one.write({ records: [bytes('a')] }, () => {
    throw new Error('a bug of the caller')
  })
  one.write({ records: [bytes('b')] }, end('same batch'))
  log.stream('two').write({ records: [bytes('c')] }, end('another stream'))
  const failed = new Promise((resolve) => {
    log.onFailure = resolve
  })
  expect(await bench.until(failed)).toMatchObject({
    code: 'STORAGE_FAILED',
    message: expect.stringContaining('a bug of the caller'),
  })
  await bench.idle()
  expect(ended.toSorted()).toEqual(['another stream durable', 'same batch durable'])
  expect(() => one.write({ records: [bytes('d')] }, end('later'))).toThrow('accepts no more writes')
  await bench.until(log.close())
})

test('an unacknowledged tail is cut, even where an undamaged batch follows it', async () => {
  const bench = new Bench()
  const log = await bench.open()
  const stream = log.stream('s')
  for (let i = 0; i < 3; i++) await bench.until(stream.append([bytes(`record ${i}`)]))
  bench.restart()
  // Batch 3 is damaged, batch 2 was the last that anything calls durable; behind it stands what looks like batch 4,
  // written with batch 3 not durable yet.
  bench.change(FIRST, (content) => {
    const third = content.slice(1536, 2048)
    content.set(third, 2048)
    content.fill(0, 1536, 2048)
  })
  const again = (await bench.open()).stream('s')
  expect(texts(await bench.until(again.read(1, 9, 1000)))).toEqual(['record 0', 'record 1'])
  expect(
    bench.disk
      .contents(FIRST)!
      .subarray(2048, 2560)
      .every((byte) => byte === 0),
  ).toBe(true)
})

test('a record that looks like a batch is never taken for one', async () => {
  for (let seed = 1; seed <= 60; seed++) {
    const bench = new Bench()
    const log = await bench.open()
    await bench.until(log.stream('s').append([bytes('first')]))
    const genuine = bench.disk.contents(FIRST)!.slice(512, 1024)
    const forged = new Uint8Array(3000)
    // A user who can read a batch can store it again as data, with a much higher durableUpTo.
    for (let at = 0; at + 512 <= forged.length; at += 512) {
      forged.set(genuine, at)
      forged.set([0, 0, 0, 0, 0, 0, 0x10, 0], at + 24)
      forged.set(unseededCrc(forged.subarray(at, at + 60)), at + 60)
    }
    for (let shift = 0; shift < 512; shift += 37)
      log.stream('s').write({ records: [new Uint8Array(shift), forged] }, () => undefined)
    await settle()
    for (let i = 0; i < seed % 7; i++) {
      bench.time.runNext()
      await settle()
    }
    bench.disk.powerCut()
    bench.restart()
    const again = (await bench.open()).stream('s')
    expect(texts(await bench.until(again.read(1, 1, 10)))).toEqual(['first'])
  }
})

test('an append that follows the previous one by a few microtasks does not wait for a timer', async () => {
  const bench = new Bench()
  const stream = (await bench.open()).stream('s')
  for (let turns = 0; turns < 9; turns++) {
    await bench.until(stream.append([bytes('a')]))
    await bench.idle()
    const before = bench.time.nowMs
    const both = stream.append([bytes('b')]).then(async () => {
      for (let i = 0; i < turns; i++) await undefined
      await stream.append([bytes('c')])
    })
    await bench.until(both)
    expect(bench.time.nowMs - before, `${turns} turns`).toBeLessThan(5)
  }
})

describe('copying forward', () => {
  /** A slow stream with these records, and one that fills file after file and needs none of it. */
  async function pinned(records: readonly Uint8Array[], units: number): Promise<WriteAheadLog> {
    const bench = new Bench()
    const log = await bench.open({ ...SMALL_LOG, maxLogBytes: 12 * 16 * 1024 })
    const slow = log.stream('slow', 'bulk')
    for (let i = 0; i < units; i++) await bench.until(slow.append(records))
    const fast = log.stream('fast')
    for (let i = 0; i < 200; i++) {
      const last = await bench.until(fast.append([new Uint8Array(3800)]))
      await bench.until(fast.truncatePrefix(last))
    }
    const kept = await bench.until(slow.read(1, records.length * units, 2 ** 20))
    expect(kept).toEqual(Array.from({ length: units }, () => records).flat())
    return log
  }

  test('moves many small records, whose fields take more than they do', async () => {
    const log = await pinned(
      Array.from({ length: 500 }, () => new Uint8Array(1)),
      3,
    )
    expect(log.status().copiedRecords).toBeGreaterThanOrEqual(1500)
  })

  test('moves the largest record that is taken', async () => {
    const { maxRecordBytes } = (await new Bench().open()).stream('slow')
    const log = await pinned([new Uint8Array(maxRecordBytes).fill(1)], 2)
    expect(log.status().copiedRecords).toBeGreaterThanOrEqual(2)
  })

  test('moves records that were written with larger batches and files', async () => {
    const bench = new Bench()
    const large = { ...SMALL_LOG, segmentBytes: 256 * 1024, maxBatchBytes: 64 * 1024, maxLogBytes: 2 ** 22 }
    const slow = (await bench.open(large)).stream('slow', 'bulk')
    await bench.until(slow.append([new Uint8Array(60_000).fill(7)]))
    bench.restart()
    const log = await bench.open({ ...SMALL_LOG, maxLogBytes: 2 ** 21 })
    const fast = log.stream('fast')
    for (let i = 0; i < 300; i++)
      await bench.until(fast.truncatePrefix(await bench.until(fast.append([new Uint8Array(3800)]))))
    expect(await bench.until(log.stream('slow').read(1, 1, 1))).toEqual([new Uint8Array(60_000).fill(7)])
    expect(log.status().copiedRecords).toBeGreaterThan(0)
  })

  test('ends when a stream has truncated nothing', async () => {
    const bench = new Bench()
    const log = await bench.open()
    await bench.until(log.stream('still').truncatePrefix(0))
    const fast = log.stream('fast')
    for (let i = 0; i < 30; i++)
      await bench.until(fast.truncatePrefix(await bench.until(fast.append([new Uint8Array(3800)]))))
    await bench.idle()
    const { batches } = log.status()
    await bench.idle()
    expect(log.status().batches).toBe(batches)
  })
})

test('damage to the last batch is refused when only the next segment records that it was durable', async () => {
  const bench = new Bench()
  bench.disk.fault = (operation, path) =>
    operation === 'open' && path.includes('000000000002') ? 'full' : 'none'
  const log = await bench.open()
  await bench.until(log.stream('s').append([bytes('first')]))
  await bench.until(log.stream('s').append([bytes('acknowledged')]))
  bench.disk.fault = () => 'none'
  // The log checks for free space once a second.
  await bench.time.run(settle, 1000, () => bench.time.nowMs > 3000)
  expect(bench.disk.list('log')).toEqual(['000000000001.wal', '000000000002.wal'])
  bench.disk.powerCut()
  bench.restart()
  // The batch, and the sync marker behind it.
  for (const offset of [1024 + 70, 1536 + 20]) bench.disk.flipBit(FIRST, offset, 0)
  await expect(bench.open()).rejects.toMatchObject({
    code: 'STORAGE_CORRUPT',
    message: expect.stringContaining(FIRST),
  })
})

test('a log that was completely filled at once still accepts a truncation, and resumes', async () => {
  const bench = new Bench()
  const log = await bench.open({ ...SMALL_LOG, maxLogBytes: 8 * 16 * 1024 })
  const stream = log.stream('s')
  const ends: string[] = []
  for (let i = 0; i < 200; i++)
    stream.write({ records: [new Uint8Array(3000)] }, (error) => ends.push(error?.message ?? 'durable'))
  await bench.idle()
  expect(ends).toContain('durable')
  expect(ends.at(-1)).toContain('maxLogBytes')
  await bench.until(stream.truncatePrefix(stream.lastIndex))
  // The log checks for free space once a second.
  const laterMs = bench.time.nowMs + 3000
  bench.time.after(3000, () => undefined)
  await bench.time.run(settle, 1000, () => bench.time.nowMs >= laterMs)
  expect(log.status().bytes).toBeLessThan(4 * 16 * 1024)
  for (let i = 0; i < 20; i++) await bench.until(stream.append([new Uint8Array(3000)]))
})
