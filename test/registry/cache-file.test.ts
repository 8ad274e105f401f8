import { execFileSync } from 'node:child_process'
import { EventEmitter, once } from 'node:events'
import { mkdir, mkdtemp, readFile, rm, symlink, truncate, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { CacheFile } from '../../src/registry/cache-file.ts'
import { type Instance, pick } from '../../src/registry/core/index.ts'
import { exampleInstance } from './example-instance.ts'

const OWNER = { registry: 'fenbu://localhost:7430 fenbu', app: 'shop' }
const SERVICES_MAX = 256

it('stores no empty list, however many unknown services are watched', async () => {
  const folder = await temporaryFolder()
  const cache = await open(folder)
  for (let at = 0; at < 100; at++) cache.put(`asked-${at}`, [])
  cache.put('order', [instance('order')])
  await cache.close()
  expect(await servicesIn(cache)).toEqual(['order'])
  const later = await open(folder)
  expect(later.filled).toBe(true)
  expect(later.get('asked-1')).toBeUndefined()
})

it('drops a service that has no providers any more', async () => {
  const folder = await temporaryFolder()
  const first = await open(folder)
  first.put('order', [instance('order')])
  await first.close()
  const second = await open(folder)
  expect(second.get('order')).toHaveLength(1)
  second.put('order', [])
  expect(second.get('order')).toBeUndefined()
  await second.close()
  expect(await servicesIn(second)).toEqual([])
  expect((await open(folder)).filled).toBe(false)
})

it('keeps a bounded number of services, the most recently changed', async () => {
  const folder = await temporaryFolder()
  const first = await open(folder)
  first.put('old', [instance('old')])
  await first.close()
  const second = await open(folder)
  for (let at = 0; at < SERVICES_MAX; at++) second.put(`service-${at}`, [instance(`service-${at}`)])
  second.put('service-0', [instance('service-0')])
  second.put('newest', [instance('newest')])
  await second.close()
  const services = await servicesIn(second)
  expect(services).toHaveLength(SERVICES_MAX)
  expect(services).toEqual(expect.arrayContaining(['newest', 'service-0']))
  expect(services).not.toEqual(expect.arrayContaining(['old']))
  expect(services).not.toEqual(expect.arrayContaining(['service-1']))
})

describe('a cache file that another program has damaged', () => {
  it.skipIf(process.platform === 'win32').each([
    ['a pipe without a writer', (path: string) => void execFileSync('mkfifo', [path])],
    ['an endless device', (path: string) => symlink('/dev/zero', path)],
    ['a folder', (path: string) => mkdir(path)],
    ['larger than any cache', (path: string) => writeFile(path, '').then(() => truncate(path, 2 ** 33))],
  ])('is ignored with a warning if it is %s', async (_title, put) => {
    const folder = await temporaryFolder()
    await put((await open(folder)).path)
    expect(await errorsWith(folder)).toMatchObject({
      filled: false,
      errors: [{ code: 'REGISTRY_CACHE_FAILED', message: expect.stringContaining(folder) }],
    })
  })

  it('is either ignored or read after a change of any one byte', async () => {
    const folder = await temporaryFolder()
    const cache = await open(folder)
    cache.put('order', [instance('order')])
    await cache.close()
    const whole = await readFile(cache.path)
    for (let at = 0; at < whole.length; at++) {
      const damaged = Buffer.from(whole)
      damaged[at]! ^= 1 << (at % 8)
      await writeFile(cache.path, damaged)
      const { filled, errors } = await errorsWith(folder)
      if (!filled) expect(errors, `byte ${at}`).toMatchObject([{ code: 'REGISTRY_CACHE_CORRUPT' }])
    }
  })

  it('is written by a retry once its folder can be created', async () => {
    const parent = join(await temporaryFolder(), 'parent')
    await writeFile(parent, '')
    const reports = new EventEmitter()
    const cache = await CacheFile.open(join(parent, 'cache'), OWNER, (error) => {
      if (error === undefined) reports.emit('written')
      else if (error.message.startsWith('cannot write')) reports.emit('failed')
    })
    onTestFinished(() => cache.close())
    cache.put('order', [instance('order')])
    await once(reports, 'failed')
    await Promise.all([once(reports, 'written'), rm(parent)])
    expect(await servicesIn(cache)).toEqual(['order'])
  })
})

async function errorsWith(folder: string): Promise<{ filled: boolean; errors: readonly Error[] }> {
  const errors: Error[] = []
  const { filled } = await CacheFile.open(folder, OWNER, (error) => {
    if (error) errors.push(error)
  })
  return { filled, errors }
}

async function open(folder: string): Promise<CacheFile> {
  return await CacheFile.open(folder, OWNER, (error) => {
    if (error) throw error
  })
}

async function servicesIn(cache: CacheFile): Promise<readonly string[]> {
  const file = JSON.parse(await readFile(cache.path, 'utf8')) as { readonly services: object }
  return Object.keys(file.services)
}

function instance(service: string): Instance {
  return pick(exampleInstance({ service }))
}

async function temporaryFolder(): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'fenbu-cache-'))
  onTestFinished(() => rm(folder, { recursive: true, force: true }))
  return folder
}
