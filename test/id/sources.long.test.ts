import { execFile } from 'node:child_process'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { connect, fixedSnowflakes, type IdSources, objectId, uuidV4, uuidV7 } from '../../src/id/index.ts'
import { type EmbeddedEngine, startEmbedded } from '../coordination/embedded-engine.ts'

describe('ids of several processes on one engine', () => {
  let engine: EmbeddedEngine
  let one: IdSources
  let other: IdSources

  beforeAll(async () => {
    engine = await startEmbedded()
    one = connect(engine.url)
    other = connect(engine.url)
  })

  afterAll(async () => {
    await one.close()
    await other.close()
    await engine.stop()
  })

  test('are snowflakes of different workers', async () => {
    const [a, b] = [await one.snowflakes('order'), await other.snowflakes('order')]
    const ids = Array.from({ length: 5000 }, () => [a.next(), b.next()]).flat()
    expect(new Set(ids).size).toBe(10_000)
    expect(a.status.worker).not.toBe(b.status.worker)
    await a.close()
    await b.close()
  })

  test('require a name', async () => {
    const forgotten = undefined as unknown as string
    const message = "ids: name is undefined; allowed: a non-empty string, such as 'order'"
    await expect(one.snowflakes(forgotten)).rejects.toThrow(message)
    expect(() => one.segment(forgotten)).toThrow(message)
    expect(() => one.strict(forgotten)).toThrow(message)
  })

  test('take the form that the program wants', async () => {
    const texts = await one.snowflakes('order', { form: 'base32' })
    const numbers = await one.snowflakes('small', { form: 'number' })
    expect(texts.next()).toMatch(/^[0-9a-z]{13}$/)
    expect(Number.isSafeInteger(numbers.next())).toBe(true)
    await expect(one.snowflakes('x', { form: 'number', layout: { workerBits: 10 } })).rejects.toThrow(
      /at most 53/,
    )
    await texts.close()
    await numbers.close()
  })

  test('come from disjoint ranges, or from counters with different starts and one stride', async () => {
    const options = { form: 'number', stepMin: 3 } as const
    const [a, b] = [one.segment('bill', options), other.segment('bill', options)]
    const ids: number[] = []
    for (let count = 0; count < 50; count++) ids.push(await a.take(), await b.take())
    expect(new Set(ids).size).toBe(100)
    const odd = one.segment('odd', { form: 'number', start: 1, stride: 2 })
    const even = one.segment('even', { form: 'number', start: 2, stride: 2 })
    expect([await odd.take(), await odd.take(), await even.take(), await even.take()]).toEqual([1, 3, 2, 4])
  })

  test('are unique when generators of one name differ in start and stride', async () => {
    const kinds = [{ start: 21 }, {}, { start: 2, stride: 3 }].map((kind) =>
      one.segment('mixed', { form: 'number', stepMin: 5, stepMax: 5, ...kind }),
    )
    const ids: number[] = []
    for (let round = 0; round < 30; round++) for (const kind of kinds) ids.push(await kind.take())
    expect(ids[0]).toBe(21)
    expect(new Set(ids).size).toBe(ids.length)
    expect(ids.filter((id, at) => at % 3 === 2 && id % 3 !== 2)).toEqual([])
  })

  test('increase strictly across processes if requested', async () => {
    const [a, b] = [one.strict('log'), other.strict('log')]
    const ids = [await a.take(), await b.take(), await b.take(), await a.take()]
    expect(ids).toEqual([1n, 2n, 3n, 4n])
    const together = await Promise.all(Array.from({ length: 100 }, (_, index) => (index % 2 ? a : b).take()))
    expect(new Set(together).size).toBe(100)
    expect(
      together.filter((_, index) => index % 2).every((id, at, all) => at === 0 || id > all[at - 1]!),
    ).toBe(true)
  })

  test('are given up in time while the counter is away, and go on after it', async () => {
    const strict = one.strict('away')
    const segment = one.segment('away')
    await strict.take()
    await segment.take()
    await engine.kill()
    await expect(strict.take({ timeoutMs: 50 })).rejects.toMatchObject({ code: 'ID_TIMEOUT' })
    expect(segment.next()).toBe(2n)
    await engine.start()
    expect(await strict.take({ timeoutMs: 60_000 })).toBeGreaterThan(1n)
  })
})

describe('a manually assigned worker id', () => {
  let folder: string

  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'fenbu-id-'))
  })

  afterAll(() => rm(folder, { recursive: true, force: true }))

  test('never repeats a time, whatever the clock says after a crash', async () => {
    const file = join(folder, 'worker')
    // It stands still: a slow machine would otherwise reach that time by itself.
    vi.setSystemTime(Date.now())
    onTestFinished(() => void vi.useRealTimers())
    const ahead = Date.now() + 200
    await writeFile(file, `${ahead}\n`)
    const ids = await fixedSnowflakes('order', { number: 5, file })
    expect(ids.inspect(await ids.take())).toMatchObject({
      worker: 5,
      timeMs: expect.toSatisfy((ms) => ms >= ahead),
    })
    expect(Number(await readFile(file, 'utf8'))).toBeGreaterThan(ahead)
    await ids.close()
  })

  test('has one user at a time', async () => {
    const worker = { number: 5, file: join(folder, 'shared') }
    const first = await fixedSnowflakes('order', worker)
    await expect(fixedSnowflakes('order', worker)).rejects.toMatchObject({ code: 'FILE_LOCKED' })
    await first.close()
    await (await fixedSnowflakes('order', worker)).close()
  })

  test('keeps its process alive while it waits for its time, and no longer', async () => {
    const program = `
      import { writeFileSync } from 'node:fs'
      import { fixedSnowflakes } from 'fenbu/id'
      const file = process.argv[1]
      writeFileSync(file, Date.now() + 2_000 + '\\n')
      const ids = await fixedSnowflakes('order', { number: 5, file })
      process.stdout.write(String(ids.inspect(await ids.take()).worker))`
    const args = ['--input-type=module', '--eval', program, join(folder, 'ahead')]
    expect((await promisify(execFile)(process.execPath, args)).stdout).toBe('5')
  })

  test('is refused with an invalid file, in a missing directory, and beyond the layout', async () => {
    const file = join(folder, 'other')
    await writeFile(file, 'hello')
    await expect(fixedSnowflakes('a', { number: 5, file })).rejects.toMatchObject({
      code: 'ID_SOURCE_FAILED',
    })
    const nowhere = join(folder, 'nowhere', 'worker')
    await expect(fixedSnowflakes('a', { number: 5, file: nowhere })).rejects.toThrow(/cannot be written/)
    await expect(fixedSnowflakes('a', { number: 1024, file })).rejects.toThrow(/0 to 1023/)
    await expect(fixedSnowflakes('a', { number: 5, file }, { layout: { unitMs: 60_000 } })).rejects.toThrow(
      'unitMs',
    )
  })
})

test('UUIDs and ObjectIds need no engine', () => {
  for (const make of [uuidV7, objectId]) {
    const ids = Array.from({ length: 100 }, make)
    expect(ids.toSorted()).toEqual(ids)
    expect(new Set(ids).size).toBe(100)
  }
  expect(new Set(Array.from({ length: 100 }, uuidV4)).size).toBe(100)
})
