import { createHash, randomBytes } from 'node:crypto'
import { mkdir, readFile, rename, rm, stat, writeFile } from 'node:fs/promises'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { type BackgroundTask, errorMessage } from '../platform/base/index.ts'
import { type CachedLists, type CacheOwner, decodeCache, encodeCache, type Instance } from './core/index.ts'
import { registryError } from './errors.ts'
import { registryTask } from './registry-task.ts'

/** Shortest interval between two writes, in ms. */
const WRITE_GAP_MS = 200
/** Longest backoff after a failed write, in ms. */
const WRITE_BACKOFF_MS_MAX = 60_000
/** Services in the file. Beyond that, the least recently changed ones are dropped. */
const SERVICES_MAX = 256

/** Far above the size of a full cache; protects against a path that leads to something else. */
const FILE_BYTES_MAX = 64 << 20

/**
 * Receives cache errors, or undefined on recovery. They are not thrown, because an application works without its cache.
 */
export type CacheErrorListener = (error: Error | undefined) => void

/**
 * Stores an application's instance lists, so that it can start during a registry outage. The file is replaced by a
 * rename and never synced: after a power failure it may be old or missing, but not partial. Processes of one
 * application share it, and each preserves the services that it does not watch itself.
 */
export class CacheFile {
  readonly path: string
  readonly #owner: CacheOwner
  readonly #onError: CacheErrorListener
  readonly #folder: string
  /** Lists seen by this process, least recently changed first. An empty list removes its service from the file. */
  readonly #own = new Map<string, readonly Instance[]>()
  readonly #task: BackgroundTask
  /** Lists loaded from the file, for services that this process has not seen. */
  #loaded = new Map<string, readonly Instance[]>()
  #filled = false
  #unwritten = false
  /** The damaged content that was already reported, since each write reads the file again. */
  #damagedText: string | undefined
  /** Operations whose failure was reported since the last successful write. Their retries are not reported. */
  readonly #failing = new Set<string>()

  private constructor(folder: string, owner: CacheOwner, onError: CacheErrorListener) {
    const hash = createHash('sha256').update(`${owner.registry}\n${owner.app}`).digest('hex').slice(0, 16)
    this.#folder = folder
    this.#owner = owner
    this.#onError = onError
    this.path = join(folder, `${encodeURIComponent(owner.app).slice(0, 60)}-${hash}.json`)
    this.#task = registryTask({
      run: (signal) => this.#write(signal),
      failed: (error) => this.#failed('write', error),
      gapMs: WRITE_GAP_MS,
      backoffMsMax: WRITE_BACKOFF_MS_MAX,
    })
  }

  /** Reads the file if there is one; a damaged one is reported and ignored. */
  static async open(folder: string, owner: CacheOwner, onError: CacheErrorListener): Promise<CacheFile> {
    const cache = new CacheFile(folder, owner, onError)
    cache.#loaded = new Map(newest(await cache.#read()))
    cache.#filled = cache.#loaded.size > 0
    return cache
  }

  /** True if an earlier process left lists to start on. */
  get filled(): boolean {
    return this.#filled
  }

  /** The last live list of this process or of an earlier one. */
  get(service: string): readonly Instance[] | undefined {
    const instances = this.#own.get(service) ?? this.#loaded.get(service)
    return instances?.length === 0 ? undefined : instances
  }

  /** An empty list removes the service: it is of no use at startup, and callers may ask for arbitrary names. */
  put(service: string, instances: readonly Instance[]): void {
    if (instances.length === 0 && this.get(service) === undefined) return
    this.#loaded.delete(service)
    this.#own.delete(service)
    this.#own.set(service, instances)
    for (const oldest of this.#own.keys()) {
      if (this.#own.size <= SERVICES_MAX) break
      this.#own.delete(oldest)
    }
    this.#unwritten = true
    this.#task.wake()
  }

  async close(): Promise<void> {
    await this.#task.finish()
    if (this.#unwritten) await this.#write().catch((error: unknown) => this.#failed('write', error))
  }

  async #read(): Promise<CachedLists | undefined> {
    const text = await this.#readText()
    if (text === undefined) return undefined
    const decoded = decodeCache(text, this.#owner)
    if (decoded.type === 'lists') return decoded.lists
    if (text !== this.#damagedText) this.#damaged(text, decoded.detail)
    return undefined
  }

  #damaged(text: string, detail: string): void {
    this.#damagedText = text
    this.#onError(registryError('REGISTRY_CACHE_CORRUPT', `cache file ${this.path} is ignored: ${detail}`))
  }

  async #readText(): Promise<string | undefined> {
    try {
      const found = await stat(this.path)
      if (!found.isFile() || found.size > FILE_BYTES_MAX)
        throw new Error(`it is no file of up to ${FILE_BYTES_MAX} bytes; remove it`)
      return await readFile(this.path, 'utf8')
    } catch (cause) {
      if ((cause as NodeJS.ErrnoException).code !== 'ENOENT') this.#failed('read', cause)
      return undefined
    }
  }

  /** A system call cannot be cancelled, so after the deadline the write ends when its current call returns. */
  async #write(signal?: AbortSignal): Promise<undefined> {
    const temporary = `${this.path}.${process.pid}.${randomBytes(4).toString('hex')}`
    this.#unwritten = false
    try {
      const lists = newest(await this.#read(), this.#own)
      await mkdir(this.#folder, { recursive: true, mode: 0o700 })
      await writeFile(temporary, encodeCache(this.#owner, lists), { mode: 0o600 })
      signal?.throwIfAborted()
      await rename(temporary, this.path)
    } catch (cause) {
      this.#unwritten = true
      await rm(temporary, { force: true }).catch((error: unknown) => this.#failed('remove', error))
      throw cause
    }
    this.#failing.clear()
    this.#onError(undefined)
  }

  #failed(what: string, cause: unknown): void {
    if (this.#failing.has(what)) return
    this.#failing.add(what)
    const why = errorMessage(cause)
    this.#onError(
      registryError('REGISTRY_CACHE_FAILED', `cannot ${what} the cache file ${this.path}: ${why}`, { cause }),
    )
  }
}

/** Merges lists, with later sources overriding earlier ones. Drops empty lists and keeps the most recently changed. */
function newest(...sources: readonly (CachedLists | undefined)[]): CachedLists {
  const all = new Map<string, readonly Instance[]>()
  for (const [service, instances] of sources.flatMap((lists) => [...(lists ?? [])])) {
    all.delete(service)
    if (instances.length > 0) all.set(service, instances)
  }
  return new Map([...all].slice(-SERVICES_MAX))
}

/** Returns the directory `fenbu` in the operating system's per-user cache directory. */
export function defaultCacheFolder(): string {
  const { XDG_CACHE_HOME, LOCALAPPDATA } = process.env
  if (process.platform === 'win32' && LOCALAPPDATA) return join(LOCALAPPDATA, 'fenbu', 'Cache')
  if (process.platform === 'darwin') return join(homedir(), 'Library', 'Caches', 'fenbu')
  return join(XDG_CACHE_HOME || join(homedir(), '.cache'), 'fenbu')
}
